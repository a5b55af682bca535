package recipes_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/tap"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

// TestAbandonedCallsModel abandons calls at random times around random outages. One that begins and
// ends within an outage must never reach a server, and none may leave a node that it acquired.
func TestAbandonedCallsModel(t *testing.T) {
	type releaser interface{ Release(context.Context) error }
	giveBack := func(h releaser, err error) error {
		if err == nil {
			_ = h.Release(context.Background()) // completes after the outage if it fails
		}
		return err
	}
	calls := []func(context.Context, *client.Client, string) error{
		func(ctx context.Context, c *client.Client, p string) error {
			return giveBack(recipes.NewLock(c, p).Acquire(ctx))
		},
		func(ctx context.Context, c *client.Client, p string) error {
			return giveBack(recipes.NewSemaphore(c, p, 1).Acquire(ctx, 1))
		},
		func(ctx context.Context, c *client.Client, p string) error {
			return giveBack(recipes.NewLease(c, p).TryAcquire(ctx, nil, time.Hour))
		},
		func(ctx context.Context, c *client.Client, _ string) error {
			return giveBack(recipes.NewQueue(c, "/q").Take(ctx))
		},
		func(ctx context.Context, c *client.Client, p string) error {
			m, err := recipes.NewGroup(c, p).Join(ctx, "me", nil)
			if err == nil {
				_ = m.Leave(context.Background())
			}
			return err
		},
		func(ctx context.Context, c *client.Client, p string) error {
			return errorOf(recipes.NewCounter(c, p).Add(ctx, 1))
		},
		func(ctx context.Context, c *client.Client, p string) error {
			return recipes.NewRateLimiter(c, p, 1, 1).Wait(ctx, 1)
		},
		func(ctx context.Context, c *client.Client, p string) error {
			return errorOf(recipes.NewQueue(c, p).Put(ctx, nil))
		},
	}
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		var sent, unsent sync.Map // by the first name of a path
		c := cluster.Client(t, wrapConns(func(conn net.Conn) net.Conn {
			return tap.Wrap(conn, tap.Requests(func(r *wire.Request, frame []byte) []byte {
				for _, op := range r.Ops {
					name, _, _ := strings.Cut(strings.TrimPrefix(op.Path, "/"), "/")
					sent.Store(name, nil)
				}
				return frame
			}), tap.Pass)
		}))
		for range 3 {
			put(t, recipes.NewQueue(c, "/q"), "")
		}
		random := rand.New(rand.NewPCG(1, 1))
		pause := func() time.Duration { return time.Duration(random.Int64N(int64(6 * time.Millisecond))) }
		for round := range 8 {
			var running sync.WaitGroup
			for i := range 40 {
				name, call, delay, timeout := fmt.Sprint(round, "-", i), calls[random.IntN(len(calls))], 2*pause(), pause()
				running.Go(func() {
					time.Sleep(delay)
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					defer cancel()
					if state, _ := c.State(); state == client.Suspended {
						unsent.Store(name, nil)
					}
					_ = call(ctx, c, "/"+name)
				})
			}
			time.Sleep(pause())
			cluster.RefuseClients(0)
			time.Sleep(time.Second)
			cluster.AdmitClients(0)
			running.Wait()
			must(t, c.Sync(within(t)))
			time.Sleep(100 * time.Millisecond)
		}
		abandoned := 0
		for name := range unsent.Range {
			abandoned++
			if _, ok := sent.Load(name); ok {
				t.Errorf("call %s was abandoned during an outage and sent later", name)
			}
		}
		if abandoned < 50 {
			t.Errorf("only %d calls fell into an outage", abandoned)
		}
		for e, err := range c.List(within(t), "/", client.WithStats()) {
			must(t, err)
			if e.Stat.Kind == client.KindEphemeral || e.Stat.Kind == client.KindTTL {
				t.Errorf("%s remains", e.Path)
			}
		}
	})
}

// TestEveryCallIsDroppedDuringOutage abandons each call in blockingCalls repeatedly while no server
// is reachable. Only a release may leave work behind, and no more than a single call would.
// It counts goroutines, so it must not run in parallel with other tests.
func TestEveryCallIsDroppedDuringOutage(t *testing.T) {
	testkit.SkipSlow(t)
	releases := []string{"Release", "Resign", "Leave", "Close"}
	// The client queues a bounded number of plain writes, and these deletes rely on that.
	queued := []string{"Client/writes.", "Client/session.", "Registration.Set", "Barrier.Lift", "Delivery.Ack", "Delivery.Finish"}
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		for _, subject := range blockingCalls {
			for _, method := range slices.Sorted(maps.Keys(subject.calls)) {
				if slices.Contains(queued, subject.name+".") || slices.Contains(queued, subject.name+"."+method) {
					continue
				}
				sc := s.newScene()
				call, _ := sc.bind(subject, method)
				time.Sleep(idleAt)
				s.cluster.RefuseClients(0)
				time.Sleep(time.Millisecond)
				synctest.Wait()
				goroutines, writes, most := runtime.NumGoroutine(), s.writes.Load(), int64(0)
				const repeats = 20
				for range repeats {
					ctx, cancel := context.WithTimeout(sc.ctx, time.Millisecond)
					if results, err := call(ctx); err == nil {
						sc.opened = append(sc.opened, results...)
					}
					cancel()
				}
				synctest.Wait()
				if left := runtime.NumGoroutine() - goroutines; left >= repeats/2 {
					t.Errorf("%s.%s left %d goroutines", subject.name, method, left)
				}
				s.cluster.AdmitClients(0)
				sc.check(sc.c.Sync(sc.ctx))
				time.Sleep(idleAt)
				if slices.Contains(releases, method) {
					most = 2 // a partitioner also leaves its group
				}
				if later := s.writes.Load() - writes; later > most {
					t.Errorf("%s.%s made %d writes after the outage", subject.name, method, later)
				}
				for _, v := range slices.Backward(sc.opened) {
					sc.release(v)
				}
			}
		}
	})
}
