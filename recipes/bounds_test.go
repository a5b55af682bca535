package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// These tests check how long recipes may take with slow commits. All sleeps are on virtual time.
const (
	peerRTT = 80 * time.Millisecond
	// slowCommit bounds a write through a follower.
	slowCommit     = 2 * peerRTT
	distantTimeout = 4 * time.Second
	// replacedWithin bounds the time from a holder's death until its successor has the hold.
	replacedWithin = distantTimeout + 500*time.Millisecond + 3*slowCommit
	// overrunMax bounds the lateness of the delays that a TTL node times.
	overrunMax = 2 * time.Second
)

// distant is a cluster whose servers are peerRTT apart.
type distant struct {
	*servertest.Cluster
	t       *testing.T
	clients atomic.Int64
}

func onDistantServers(t *testing.T, f func(*testing.T, *distant)) {
	bubble.Test(t, func(t *testing.T) {
		d := &distant{Cluster: servertest.StartVirtual(t, 3), t: t}
		d.DelayPeers(peerRTT / 2)
		time.Sleep(2 * time.Second) // the servers measure their links
		f(t, d)
	})
}

// dial opens a session at each server in turn.
func (d *distant) dial() *client.Client { return d.dialAt(int(d.clients.Add(1)) % d.Len()) }

func (d *distant) dialAt(i int) *client.Client {
	return d.Client(d.t, func(c *client.Config) { c.Servers, c.SessionTimeout = c.Servers[i:i+1], distantTimeout })
}

// takes checks that f succeeds after least and before most.
func (d *distant) takes(least, most time.Duration, f func(context.Context) error) {
	d.t.Helper()
	began := time.Now()
	err := f(within(d.t))
	if took := time.Since(began); err != nil || took < least || took > most {
		d.t.Errorf("took %v, want %v to %v; error: %v", took, least, most, err)
	}
}

// A workStep is what one process does repeatedly.
type workStep func(context.Context) error

// compete runs n processes during meanwhile, and returns how many steps each has completed.
func (d *distant) compete(n int, newStep func(*client.Client) workStep, meanwhile func()) []int {
	var steps []workStep
	for range n {
		steps = append(steps, newStep(d.dial()))
	}
	ctx, stop := context.WithCancel(d.t.Context())
	counts := make([]int, n)
	var running sync.WaitGroup
	for i, step := range steps {
		running.Go(func() {
			err := step(ctx)
			for ; err == nil && ctx.Err() == nil; err = step(ctx) {
				counts[i]++
			}
			if ctx.Err() == nil {
				d.t.Errorf("process %d: %v", i, err)
			}
		})
	}
	meanwhile()
	stop()
	running.Wait()
	return counts
}

func sleeping(d time.Duration) func() { return func() { time.Sleep(d) } }

// holdingFor returns a step that acquires a hold, and releases it after d.
func holdingFor(d time.Duration, acquire func(context.Context) (*recipes.Hold, error)) workStep {
	return func(ctx context.Context) error {
		h, err := acquire(ctx)
		if err != nil {
			return err
		}
		time.Sleep(d)
		return h.Release(ctx)
	}
}

func TestDeadHolderIsReplacedOnTime(t *testing.T) {
	t.Parallel()
	for name, acquire := range map[string]func(context.Context, *client.Client) error{
		"election": func(ctx context.Context, c *client.Client) error {
			return errorOf(recipes.NewElection(c, "/e").Campaign(ctx, nil))
		},
		"lock": func(ctx context.Context, c *client.Client) error {
			return errorOf(recipes.NewLock(c, "/l").Acquire(ctx))
		},
		"semaphore": func(ctx context.Context, c *client.Client) error {
			return errorOf(recipes.NewSemaphore(c, "/s", 3).Acquire(ctx, 2))
		},
		"queue": func(ctx context.Context, c *client.Client) error {
			return errorOf(recipes.NewQueue(c, "/q").Take(ctx))
		},
	} {
		t.Run(name, func(t *testing.T) {
			onDistantServers(t, func(t *testing.T, d *distant) {
				holder, successor := d.dial(), d.dial()
				put(t, recipes.NewQueue(holder, "/q"), "job")
				must(t, acquire(within(t), holder))
				d.HoldSession(holder.Session().ID)
				d.takes(distantTimeout-2*slowCommit, replacedWithin, func(ctx context.Context) error { return acquire(ctx, successor) })
			})
		})
	}
}

func TestHolderThatDiesWithItsServerIsReplacedOnTime(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		leader := d.Leader()
		follower := (leader + 1) % d.Len()
		successor, holder := d.dialAt(leader), d.dialAt(follower)
		must(t, errorOf(recipes.NewLock(holder, "/l").Acquire(within(t))))
		holder.Detach()
		d.Kill(follower)
		d.takes(distantTimeout, distantTimeout+7*time.Second, holdingFor(0, recipes.NewLock(successor, "/l").Acquire))
	})
}

func TestHolderNoticesDeletionAtOnce(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		h, err := recipes.NewLock(d.dial(), "/l").Acquire(within(t))
		must(t, err)
		lost := h.Context().Done()
		must(t, d.dial().Delete(within(t), h.Path()))
		select {
		case <-lost:
		case <-time.After(slowCommit):
			t.Error("the hold outlives its node")
		}
	})
}

func TestDelaysEndOnTime(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		const delay = 30 * time.Second
		holder, c := d.dial(), d.dial()
		must(t, errorOf(recipes.NewLock(holder, "/l", recipes.LockDelay(delay)).Acquire(within(t))))
		must(t, holder.Close(within(t)))
		var running sync.WaitGroup
		running.Go(func() {
			d.takes(delay, delay+overrunMax+4*slowCommit, holdingFor(0, recipes.NewLock(c, "/l", recipes.LockDelay(delay)).Acquire))
		})
		running.Go(func() {
			q := recipes.NewQueue(c, "/q")
			d.takes(delay, delay+overrunMax+4*slowCommit, func(ctx context.Context) error {
				return errors.Join(errorOf(q.PutAfter(ctx, delay, nil)), errorOf(q.Take(ctx)))
			})
		})
		d.takes(delay, delay+3*time.Second, func(ctx context.Context) error {
			try := func() error { return errorOf(recipes.NewLease(c, "/lease").TryAcquire(ctx, nil, delay)) }
			err := try()
			time.Sleep(delay - time.Second)
			return errors.Join(err, testkit.Wait(ctx, func() bool { return try() == nil }))
		})
		running.Wait()
	})
}

func TestRateLimiterAllowDoesNotWaitForTokens(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		l := recipes.NewRateLimiter(d.dial(), "/r", 0.01, 2)
		for range 4 {
			d.takes(0, 4*slowCommit, func(ctx context.Context) error { return errorOf(l.Allow(ctx, 1)) })
		}
	})
}

func TestLockIsFairWithSlowCommits(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		const contenders, turns = 6, 5
		counts := d.compete(contenders, func(c *client.Client) workStep {
			return holdingFor(0, recipes.NewLock(c, "/l").Acquire)
		}, sleeping(contenders*(turns+1)*slowCommit))
		if slices.Min(counts) < turns || slices.Max(counts) > slices.Min(counts)+2 {
			t.Errorf("turns: %v", counts)
		}
	})
}

func TestRWLockDoesNotStarveWriter(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		const held = 500 * time.Millisecond
		d.compete(6, func(c *client.Client) workStep { return holdingFor(held, recipes.NewRWLock(c, "/l").Read) }, func() {
			time.Sleep(3 * held)
			l := recipes.NewRWLock(d.dial(), "/l")
			d.takes(0, held+6*slowCommit, func(ctx context.Context) error { return errorOf(l.Write(ctx)) })
		})
	})
}

func TestSemaphoreDoesNotStarveLargeRequest(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		const total, held = 4, 500 * time.Millisecond
		holding := func(c *client.Client, n int) workStep {
			s := recipes.NewSemaphore(c, "/s", total)
			return holdingFor(held, func(ctx context.Context) (*recipes.Hold, error) { return s.Acquire(ctx, n) })
		}
		d.compete(total+2, func(c *client.Client) workStep { return holding(c, 1) }, func() {
			time.Sleep(3 * held)
			d.takes(0, 3*held+10*slowCommit, holding(d.dial(), total))
		})
	})
}

func TestCounterStarvesNobody(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		const adds = 15
		must(t, recipes.NewCounter(d.dial(), "/n").Set(within(t), 0))
		counts := d.compete(6, func(c *client.Client) workStep {
			n := recipes.NewCounter(c, "/n")
			return func(ctx context.Context) error { return errorOf(n.Add(ctx, 1)) }
		}, sleeping((adds+3)*slowCommit))
		if slices.Min(counts) < adds {
			t.Errorf("additions: %v", counts)
		}
	})
}

func TestQueueWorkersAllProgress(t *testing.T) {
	testkit.SkipSlow(t)
	onDistantServers(t, func(t *testing.T, d *distant) {
		const workers, jobsEach = 60, 5
		c := d.dial()
		must(t, errorOf(c.Multi(within(t), slices.Repeat([]client.Op{recipes.NewQueue(c, "/q").PutOp(nil)}, 1000)...)))
		counts := d.compete(workers, func(c *client.Client) workStep {
			q := recipes.NewQueue(c, "/q")
			return func(ctx context.Context) error {
				job, err := q.Take(ctx)
				if err != nil {
					return err
				}
				return errorOf(job.Ack(ctx))
			}
		}, sleeping(jobsEach*2*slowCommit))
		if slices.Min(counts) < jobsEach {
			t.Errorf("jobs: %v", counts)
		}
	})
}

func TestQueueWakesIdleConsumerOnTime(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		c := d.dial()
		q := recipes.NewQueue(d.dial(), "/q")
		deliverWithin := func(limit time.Duration) {
			t.Helper()
			taken := make(chan error, 1)
			go func() { taken <- errorOf(q.Take(within(t))) }()
			time.Sleep(1500 * time.Millisecond)
			put(t, recipes.NewQueue(c, "/q"), "job")
			d.takes(0, limit, func(context.Context) error { return <-taken })
		}
		deliverWithin(3 * slowCommit)
		for range 3 { // dead consumers
			createSequential(t, c, "/q/consumers/take-")
		}
		deliverWithin(time.Second + 3*slowCommit)
	})
}

func TestPartitionerConvergesOnTime(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		var names []string
		for i := range 256 {
			names = append(names, fmt.Sprint(i))
		}
		join := func(c *client.Client, member string) *atomic.Int64 {
			own, err := recipes.NewPartitioner(c, "/p", names).Join(within(t), member)
			must(t, err)
			var owned atomic.Int64
			go func() {
				for p := range own.C() {
					owned.Add(1)
					go func() {
						select {
						case <-p.Revoked():
						case <-p.Context().Done():
						}
						owned.Add(-1)
						_ = p.Release(t.Context()) // the hold may be lost
					}()
				}
			}()
			return &owned
		}
		doomed := d.dial()
		a, b := join(d.dial(), "a"), join(doomed, "b")
		testkit.Within(t, 15*slowCommit, "the split", func() bool { return a.Load()+b.Load() == 256 && min(a.Load(), b.Load()) > 100 })
		d.HoldSession(doomed.Session().ID)
		testkit.Within(t, replacedWithin+3*slowCommit, "the takeover", func() bool { return a.Load() == 256 })
	})
}

func TestDoubleBarrierOutlastsDeadMemberOnTime(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		doomed, entered := d.dial(), make(chan error, 1)
		go func() { entered <- errorOf(recipes.NewDoubleBarrier(doomed, "/b", 2).Enter(within(t))) }()
		member, err := recipes.NewDoubleBarrier(d.dial(), "/b", 2).Enter(within(t))
		must(t, errors.Join(err, <-entered))
		d.HoldSession(doomed.Session().ID)
		d.takes(distantTimeout/2, replacedWithin+time.Second, member.Leave)
	})
}
