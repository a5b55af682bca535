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
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/internal/test/poll"
	"github.com/coxswain-io/coxswain/recipes"
)

// These tests check that competing limiters do not starve. All sleeps are on virtual time.

// legacyLevel is the highest feature level at which clients refill buckets.
const legacyLevel = state.LevelProgress

// atLimiterLevels runs f in a bubble for each of the limiter's algorithms.
func atLimiterLevels(t *testing.T, f func(*testing.T, state.Level)) {
	for _, level := range []state.Level{legacyLevel, state.LevelNewest} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { f(t, level) })
		})
	}
}

func onDistantLimiters(t *testing.T, f func(*testing.T, *distant)) {
	atLimiterLevels(t, func(t *testing.T, level state.Level) { f(t, newDistant(t, level)) })
}

func onLimiterServer(t *testing.T, f func(*testing.T)) {
	atLimiterLevels(t, func(t *testing.T, level state.Level) {
		virtual.Store(t, startAtLevel(t, 1, level))
		defer virtual.Delete(t)
		f(t)
	})
}

func TestRateLimiterAllowDoesNotTakeTurns(t *testing.T) {
	onDistantLimiters(t, func(t *testing.T, d *distant) {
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
			onDistantLimiters(t, func(t *testing.T, d *distant) {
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
	onDistantLimiters(t, func(t *testing.T, d *distant) {
		const rate, burst = 10, 10
		d.compete(3, waitingForTokens(rate, burst, 1), func() {
			time.Sleep(2 * time.Second)
			most := 3 * time.Second
			if d.level > legacyLevel {
				most = 3300*time.Millisecond + 2*slowCommit // 2 s of deferral, then 13 tokens
			}
			d.takes(0, most, waitingForTokens(rate, burst, burst)(d.dial()))
		})
	})
}

func TestRateLimiterPassesDeadWaiters(t *testing.T) {
	onDistantServersAt(t, legacyLevel, func(t *testing.T, d *distant) {
		c := d.dial()
		must(t, recipes.NewRateLimiter(c, "/r", 5, 1).SetLimit(within(t), 5, 1))
		dead := client.CreateOp("/r/turn-", []byte("1"), client.Ephemeral(), client.Sequential())
		must(t, errorOf(c.Multi(within(t), slices.Repeat([]client.Op{dead}, 40)...)))
		caller := d.dial()
		must(t, recipes.NewRateLimiter(caller, "/other", 1, 1).Wait(within(t), 1)) // it learns the level
		wait := waitingForTokens(5, 1, 1)(caller)
		d.takes(0, slowCommit, wait)
		d.takes(time.Second, 2*time.Second+2*slowCommit, wait)
		d.takes(0, 200*time.Millisecond+slowCommit, wait)
	})
}

// The others ignore the place of a waiter that they have passed, so only its next call can succeed.
func TestRateLimiterServesRetryOfPassedWaiter(t *testing.T) {
	onDistantServersAt(t, legacyLevel, func(t *testing.T, d *distant) {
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
	onDistantLimiters(t, func(t *testing.T, d *distant) {
		d.compete(1, func(c *client.Client) workStep {
			l := recipes.NewRateLimiter(c, "/r", 5, 5)
			return func(ctx context.Context) error {
				time.Sleep(50 * time.Millisecond)
				return errorOf(l.Allow(ctx, 1))
			}
		}, func() {
			time.Sleep(time.Second)
			least := time.Duration(0)
			if d.level > legacyLevel {
				least = 2 * time.Second // it leaves gaps for Allow first
			}
			d.takes(least, 12*time.Second, waitingForTokens(5, 5, 5)(d.dial()))
		})
	})
}

func TestRateLimiterNewLimitersDoNotStarveWaiter(t *testing.T) {
	onDistantLimiters(t, func(t *testing.T, d *distant) {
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
	onDistantLimiters(t, func(t *testing.T, d *distant) {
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
	atLimiterLevels(t, func(t *testing.T, level state.Level) {
		const rate, seconds = 20, 10
		cluster := startAtLevel(t, 1, level)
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
		total, each := rate*seconds*95/100, rate*seconds/4
		if level == legacyLevel { // the bucket is full during the round trips of each turn
			total, each = rate*seconds*2/3, rate*seconds/5
		}
		if sumOf(counts) < total || slices.Min(counts) < each {
			t.Errorf("tokens: %v", counts)
		}
	})
}

func TestRateLimiterAllowsBesideOneBatchWorker(t *testing.T) {
	const rate, seconds = 100, 30
	for _, n := range []int{rate / 4, rate} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			atLimiterLevels(t, func(t *testing.T, level state.Level) {
				cluster := startAtLevel(t, 1, level)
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

func TestRateLimiterAllowsBesideBatchWorkers(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		const calls = 30
		l, allowed := recipes.NewRateLimiter(d.dial(), "/r", 100, 100), 0
		d.compete(2, waitingForTokens(100, 100, 50), func() {
			for range calls {
				time.Sleep(170 * time.Millisecond)
				ok, err := l.Allow(within(t), 1)
				must(t, err)
				if ok {
					allowed++
				}
			}
		})
		if allowed < calls*2/3 {
			t.Errorf("%d of %d calls were allowed", allowed, calls)
		}
	})
}

func TestRateLimiterAllowsIdleProcessPastDeadWaiter(t *testing.T) {
	onDistantLimiters(t, func(t *testing.T, d *distant) {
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
	onDistantLimiters(t, func(t *testing.T, d *distant) {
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
	onDistantLimiters(t, func(t *testing.T, d *distant) {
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
			onDistantLimiters(t, func(t *testing.T, d *distant) {
				owner := d.dial().Protected(access.List{{Perms: perms, ID: access.ID{Scheme: access.World, Name: "anyone"}}})
				must(t, recipes.NewRateLimiter(owner, "/r", 5, 5).SetLimit(within(t), 5, 5))
				if counts := d.compete(3, waitingForTokens(5, 5, 1), sleeping(4*time.Second)); sumOf(counts) < 15 {
					t.Errorf("tokens: %v", counts)
				}
			})
		})
	}
}
