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

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/internal/test/poll"
	"github.com/coxswain-io/coxswain/internal/test/slow"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// These tests check that independent participants do not take turns, and that competing ones do not
// starve. All sleeps are on virtual time.

// crowd starts n calls, each in its own session, and returns a function that waits for them.
func (d *distant) crowd(n int, call func(context.Context, *client.Client) error) func(context.Context) error {
	clients, errs := make([]*client.Client, n), make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { clients[i] = d.dial() })
	}
	running.Wait()
	for i, c := range clients {
		running.Go(func() { errs[i] = call(within(d.t), c) })
	}
	return func(context.Context) error {
		running.Wait()
		return errors.Join(errs...)
	}
}

func TestFreePermitsAreGrantedTogether(t *testing.T) {
	slow.Skip(t)
	onDistantServers(t, func(t *testing.T, d *distant) {
		const callers = 100
		d.takes(0, 6*peerRTT, d.crowd(callers, func(ctx context.Context, c *client.Client) error {
			return errorOf(recipes.NewSemaphore(c, "/s", callers).Acquire(ctx, 1))
		}))
		d.takes(0, 8*peerRTT, d.crowd(callers, func(ctx context.Context, c *client.Client) error {
			return errorOf(recipes.NewSemaphore(c, "/t", callers).TryAcquire(ctx, 1))
		}))
	})
}

func TestNewCounterTakesAdditionsTogether(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		added := d.crowd(30, func(ctx context.Context, c *client.Client) error {
			return errorOf(recipes.NewCounter(c, "/stats/n").Add(ctx, 1))
		})
		must(t, added(within(t)))
		node, err := d.dial().Get(within(t), "/stats/n")
		must(t, err)
		// Callers that conflict queue below the counter, which changes its children.
		if string(node.Data) != "30" || node.Stat.Cversion != 0 {
			t.Errorf("the counter is %s, and its children changed %d times", node.Data, node.Stat.Cversion)
		}
	})
}

func TestWaitersAreWokenTogether(t *testing.T) {
	slow.Skip(t)
	const waiters = 30
	onDistantServers(t, func(t *testing.T, d *distant) {
		c := d.dial()
		permits, err := recipes.NewSemaphore(c, "/released", waiters).Acquire(within(t), waiters)
		must(t, err)
		raised := recipes.NewSemaphore(c, "/raised", 1)
		must(t, errorOf(raised.Acquire(within(t), 1)))
		writer, err := recipes.NewRWLock(c, "/l").Write(within(t))
		must(t, err)
		must(t, recipes.NewBarrier(c, "/b").Raise(within(t)))
		for _, recipe := range []struct {
			wait    func(context.Context, *client.Client) error
			unblock func(context.Context) error
		}{
			{func(ctx context.Context, c *client.Client) error {
				return errorOf(recipes.NewSemaphore(c, "/released", 0).Acquire(ctx, 1))
			}, permits.Release},
			{func(ctx context.Context, c *client.Client) error {
				return errorOf(recipes.NewSemaphore(c, "/raised", 0).Acquire(ctx, 1))
			}, func(ctx context.Context) error { return raised.SetPermits(ctx, waiters+1) }},
			{func(ctx context.Context, c *client.Client) error {
				return errorOf(recipes.NewRWLock(c, "/l").Read(ctx))
			}, writer.Release},
			{func(ctx context.Context, c *client.Client) error {
				return recipes.NewBarrier(c, "/b").Wait(ctx)
			}, recipes.NewBarrier(c, "/b").Lift},
			{func(ctx context.Context, c *client.Client) error {
				return errorOf(recipes.NewQueue(c, "/q").Take(ctx))
			}, func(ctx context.Context) error {
				return errorOf(c.Multi(ctx, slices.Repeat([]client.Op{recipes.NewQueue(c, "/q").PutOp(nil)}, waiters)...))
			}},
		} {
			served := d.crowd(waiters, recipe.wait)
			time.Sleep(1300 * time.Millisecond) // idle consumers have just polled
			must(t, recipe.unblock(within(t)))
			d.takes(0, 8*peerRTT, served)
		}
	})
}

func TestRateLimiterAllowDoesNotTakeTurns(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		d.compete(6, func(c *client.Client) workStep {
			l := recipes.NewRateLimiter(c, "/r", 1000, 1000)
			return func(context.Context) error {
				time.Sleep(100 * time.Millisecond)
				d.takes(0, 4*peerRTT, func(ctx context.Context) error {
					if allowed, err := l.Allow(ctx, 1); !allowed {
						return errors.Join(errors.New("denied"), err)
					}
					return nil
				})
				return nil
			}
		}, sleeping(2*time.Second))
	})
}

func waitingForTokens(rate float64, burst, n int) func(*client.Client) workStep {
	return func(c *client.Client) workStep {
		l := recipes.NewRateLimiter(c, "/r", rate, burst)
		return func(ctx context.Context) error { return l.Wait(ctx, n) }
	}
}

func sumOf(counts []int) (total int) {
	for _, n := range counts {
		total += n
	}
	return total
}

func TestRateLimiterSharesItsRate(t *testing.T) {
	const processes, seconds = 6, 10
	for _, limit := range []struct{ rate, burst int }{{50, 50}, {50, 12}, {5, 5}} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			onDistantServers(t, func(t *testing.T, d *distant) {
				counts := d.compete(processes, waitingForTokens(float64(limit.rate), limit.burst, 1), sleeping(seconds*time.Second))
				earned := limit.rate * seconds
				if total := sumOf(counts); total < earned*9/10 || total > earned+limit.burst || slices.Min(counts) < earned/processes/2 {
					t.Errorf("tokens in %d s: %v", seconds, counts)
				}
			})
		})
	}
}

func TestRateLimiterDoesNotStarveLargeRequest(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		const rate, burst = 10, 10
		d.compete(3, waitingForTokens(rate, burst, 1), func() {
			time.Sleep(2 * time.Second)
			d.takes(0, 3*time.Second, waitingForTokens(rate, burst, burst)(d.dial()))
		})
	})
}

func TestRateLimiterPassesDeadWaiters(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		c := d.dial()
		must(t, recipes.NewRateLimiter(c, "/r", 5, 1).SetLimit(within(t), 5, 1))
		dead := client.CreateOp("/r/turn-", []byte("1"), client.Ephemeral(), client.Sequential())
		must(t, errorOf(c.Multi(within(t), slices.Repeat([]client.Op{dead}, 40)...)))
		wait := waitingForTokens(5, 1, 1)(d.dial())
		d.takes(0, slowCommit, wait)
		d.takes(time.Second, 2*time.Second+2*slowCommit, wait)
		d.takes(0, 200*time.Millisecond+slowCommit, wait)
	})
}

// The others ignore the place of a waiter that they have passed, so only its next call can succeed.
func TestRateLimiterServesRetryOfPassedWaiter(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		const rate, burst = 10, 10
		observer := d.dial()
		frozen := d.Client(t, func(c *client.Config) { c.SessionTimeout = time.Minute })
		isQueued := func() bool {
			page, err := observer.ChildrenPage(within(t), "/r", "", 10, client.WithStats())
			must(t, err)
			return slices.ContainsFunc(page.Children, func(child client.Child) bool {
				return child.Stat.Owner == uint64(frozen.Session().ID)
			})
		}
		d.compete(1, waitingForTokens(rate, burst, 1), func() {
			time.Sleep(2 * time.Second)
			wait := waitingForTokens(rate, burst, 8)(frozen)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			var first sync.WaitGroup
			first.Go(func() { _ = wait(ctx) })
			poll.Eventually(t, "the waiter has a place", isQueued)
			d.HoldSession(frozen.Session().ID)
			time.Sleep(4 * time.Second)
			d.ReleaseSession(frozen.Session().ID)
			first.Wait()
			time.Sleep(time.Second)
			d.takes(0, 5*time.Second, wait)
		})
	})
}

func TestRateLimiterAllowDoesNotStarveWaiter(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		d.compete(1, func(c *client.Client) workStep {
			l := recipes.NewRateLimiter(c, "/r", 5, 5)
			return func(ctx context.Context) error {
				time.Sleep(50 * time.Millisecond)
				return errorOf(l.Allow(ctx, 1))
			}
		}, func() {
			time.Sleep(time.Second)
			d.takes(0, 12*time.Second, waitingForTokens(5, 5, 5)(d.dial()))
		})
	})
}

func TestRateLimiterNewLimitersDoNotStarveWaiter(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		d.compete(1, func(c *client.Client) workStep {
			return func(ctx context.Context) error {
				time.Sleep(50 * time.Millisecond)
				return errorOf(recipes.NewRateLimiter(c, "/r", 2, 5).Allow(ctx, 1))
			}
		}, func() {
			wait := waitingForTokens(2, 5, 5)(d.dial())
			for range 4 {
				d.takes(0, 8*time.Second, wait)
			}
		})
	})
}

// Together, the callers ask for more than the rate, but each rarely sees the line.
func TestRateLimiterInfrequentCallersDoNotStarveWaiter(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		const callers, gap = 200, 100 * time.Millisecond
		d.compete(1, func(c *client.Client) workStep {
			var limiters []*recipes.RateLimiter
			for range callers {
				limiters = append(limiters, recipes.NewRateLimiter(c, "/r", 2, 5))
			}
			calls := 0
			return func(ctx context.Context) error {
				time.Sleep(gap)
				calls++
				return errorOf(limiters[calls%callers].Allow(ctx, 1))
			}
		}, func() {
			time.Sleep(callers * (gap + 3*slowCommit))
			d.takes(0, 8*time.Second, waitingForTokens(2, 5, 5)(d.dial()))
		})
	})
}

func TestRateLimiterSharesBurstOfOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const rate, seconds = 20, 10
		cluster := servertest.StartVirtual(t, 1, servertest.WithNewestLevel())
		cluster.Delay(time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), seconds*time.Second)
		defer cancel()
		counts := make([]int, 3)
		var running sync.WaitGroup
		for i := range counts {
			wait := waitingForTokens(rate, 1, 1)(cluster.Client(t))
			running.Go(func() {
				for wait(ctx) == nil {
					counts[i]++
					time.Sleep(5 * time.Millisecond)
				}
			})
		}
		running.Wait()
		// The bucket is full during the round trips of each turn.
		if sumOf(counts) < rate*seconds*2/3 || slices.Min(counts) < rate*seconds/5 {
			t.Errorf("tokens: %v", counts)
		}
	})
}

func TestRateLimiterAllowsBesideOneBatchWorker(t *testing.T) {
	const rate, seconds = 100, 30
	for _, n := range []int{rate / 4, rate} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				cluster := servertest.StartVirtual(t, 1, servertest.WithNewestLevel())
				cluster.Delay(time.Millisecond)
				batch := recipes.NewRateLimiter(cluster.Client(t), "/r", rate, rate)
				front := recipes.NewRateLimiter(cluster.Client(t), "/r", rate, rate)
				ctx, cancel := context.WithTimeout(t.Context(), seconds*time.Second)
				defer cancel()
				var tokens, calls, allowed int
				var running sync.WaitGroup
				running.Go(func() {
					for batch.Wait(ctx, n) == nil {
						tokens += n
					}
				})
				for ; ctx.Err() == nil; calls++ {
					if ok, _ := front.Allow(ctx, 1); ok {
						allowed++
					}
					time.Sleep(97 * time.Millisecond)
				}
				running.Wait()
				if tokens+allowed < rate*seconds*9/10 || allowed < calls*3/4 {
					t.Errorf("batches got %d tokens, and %d of %d calls were allowed", tokens, allowed, calls)
				}
			})
		})
	}
}

func TestRateLimiterAllowsIdleProcessPastDeadWaiter(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		c := d.dial()
		l := recipes.NewRateLimiter(d.dial(), "/r", 10, 1)
		must(t, l.Wait(within(t), 1))
		must(t, errorOf(c.Multi(within(t), client.CreateOp("/r/turn-", []byte("1"), client.Ephemeral(), client.Sequential()))))
		for range 3 {
			time.Sleep(5 * time.Second)
			if allowed, err := l.Allow(within(t), 1); !allowed {
				t.Errorf("denied with a full bucket: %v", err)
			}
		}
	})
}

func TestRateLimiterServesShortDeadlines(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		const rate, seconds = 5, 6
		var tokens atomic.Int64
		d.compete(12, func(c *client.Client) workStep {
			wait := waitingForTokens(rate, 1, 1)(c)
			return func(ctx context.Context) error {
				ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
				defer cancel()
				if wait(ctx) == nil {
					tokens.Add(1)
				}
				return nil
			}
		}, sleeping(seconds*time.Second))
		if tokens.Load() < rate*seconds/2 {
			t.Errorf("%d tokens", tokens.Load())
		}
	})
}

// Draws never conflict, so a write that compares the bucket must not depend on a gap between them.
func TestRateLimiterLetsComparingWritersIn(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		c := d.dial()
		counts := d.compete(6, waitingForTokens(1000, 1000, 1), func() {
			time.Sleep(time.Second)
			d.takes(0, 5*slowCommit, func(ctx context.Context) error { return recipes.NewRateLimiter(c, "/r", 1, 1).SetLimit(ctx, 900, 900) })
		})
		const byOlderClient = `{"rate":1000,"burst":1000,"limit":0,"tokens":1000,"taken":0}`
		must(t, errorOf(c.Set(within(t), "/r", []byte(byOlderClient))))
		if beside := d.compete(6, waitingForTokens(1000, 1000, 1), sleeping(time.Second)); sumOf(beside) > sumOf(counts)/3 {
			t.Errorf("processes drew %v beside an older client, and %v alone", beside, counts)
		}
		time.Sleep(5 * time.Second) // their backoff ends
	})
}

// A process that cannot join or leave the line must still get its tokens.
func TestRateLimiterNeedsOnlyReadAndWrite(t *testing.T) {
	for _, perms := range []access.Perms{access.Read | access.Write, access.Read | access.Write | access.Create} {
		t.Run(perms.String(), func(t *testing.T) {
			onDistantServers(t, func(t *testing.T, d *distant) {
				owner := d.dial().Protected(access.List{{Perms: perms, ID: access.ID{Scheme: access.World, Name: "anyone"}}})
				must(t, recipes.NewRateLimiter(owner, "/r", 5, 5).SetLimit(within(t), 5, 5))
				if counts := d.compete(3, waitingForTokens(5, 5, 1), sleeping(4*time.Second)); sumOf(counts) < 15 {
					t.Errorf("tokens: %v", counts)
				}
			})
		})
	}
}

func TestConflictingUpdatesStarveNobody(t *testing.T) {
	slow.Skip(t)
	onDistantServers(t, func(t *testing.T, d *distant) {
		for name, update := range map[string]func(context.Context, *client.Client) error{
			"value": func(ctx context.Context, c *client.Client) error {
				_, _, err := recipes.NewValue[int](c, "/v").Update(ctx, func(n int) (int, error) { return n + 1, nil })
				return err
			},
			"config": func(ctx context.Context, c *client.Client) error {
				return errorOf(recipes.NewConfig[int](c, "/c").Set(ctx, 1))
			},
		} {
			counts := d.compete(6, func(c *client.Client) workStep {
				return func(ctx context.Context) error { return update(ctx, c) }
			}, sleeping(time.Minute))
			if slices.Min(counts) < sumOf(counts)/len(counts)/5 {
				t.Errorf("%s: updates: %v", name, counts)
			}
		}
	})
}

func TestTwoPhaseReadsVotesTogether(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		commit := recipes.NewTwoPhase(d.dial(), "/t")
		participants := make([]string, 100)
		for i := range participants {
			participants[i] = fmt.Sprint(i)
		}
		must(t, commit.Begin(within(t), "id", participants, nil))
		var voting sync.WaitGroup
		for _, p := range participants {
			voting.Go(func() { must(t, commit.Vote(within(t), "id", p, true)) })
		}
		voting.Wait()
		d.takes(0, 6*peerRTT, func(ctx context.Context) error {
			decision, err := commit.Decide(ctx, "id")
			if decision != recipes.Committed {
				t.Errorf("got %q", decision)
			}
			return err
		})
	})
}
