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
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// These tests check that competing limiters do not starve. All sleeps are on virtual time.

func onLimiterServer(t *testing.T, f func(*testing.T)) {
	bubble.Test(t, func(t *testing.T) {
		virtual.Store(t, servertest.StartVirtual(t, 1))
		defer virtual.Delete(t)
		f(t)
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
			const most = 3300*time.Millisecond + 2*slowCommit // 2 s of deferral, then 13 tokens
			d.takes(0, most, waitingForTokens(rate, burst, burst)(d.dial()))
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
			const least = 2 * time.Second // it leaves gaps for Allow first
			d.takes(least, 12*time.Second, waitingForTokens(5, 5, 5)(d.dial()))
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
		cluster := servertest.StartVirtual(t, 1)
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
		if sumOf(counts) < total || slices.Min(counts) < each {
			t.Errorf("tokens: %v", counts)
		}
	})
}

func TestRateLimiterAllowsBesideOneBatchWorker(t *testing.T) {
	const rate, seconds = 100, 30
	for _, n := range []int{rate / 4, rate} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				cluster := servertest.StartVirtual(t, 1)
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

func TestRateLimiterSetsLimitUnderLoad(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		c := d.dial()
		d.compete(6, waitingForTokens(1000, 1000, 1), func() {
			time.Sleep(time.Second)
			d.takes(0, 5*slowCommit, func(ctx context.Context) error { return recipes.NewRateLimiter(c, "/r", 1, 1).SetLimit(ctx, 900, 900) })
		})
	})
}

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
