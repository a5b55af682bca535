package recipes_test

import (
	"bytes"
	"context"
	"errors"
	"log"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	xrate "golang.org/x/time/rate"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// All sleeps in this file are on virtual time.

// Each call comes from an idle process. Waits are for one token, because larger ones defer.
func TestRateLimiterMatchesXTimeRate(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		const tolerance = 5 * time.Millisecond
		c := dial(t)
		for seed := range uint64(8) {
			random := rand.New(rand.NewPCG(seed, 0))
			limit, burst, path := 2+20*random.Float64(), 1+random.IntN(8), tree(t)
			reference := xrate.NewLimiter(xrate.Limit(limit), burst)
			idle := make(chan *recipes.RateLimiter, 8)
			for range cap(idle) {
				idle <- recipes.NewRateLimiter(c, path, limit, burst)
			}
			var waiting sync.WaitGroup
			for step := range 80 {
				l := <-idle
				time.Sleep(time.Until(time.Now().Truncate(time.Millisecond)) + time.Duration(10+random.IntN(150))*time.Millisecond)
				if n := random.IntN(2 * burst); n < burst {
					want := reference.AllowN(time.Now(), n+1)
					if got, err := l.Allow(within(t), n+1); got != want || err != nil {
						t.Errorf("seed %d, step %d: Allow returned %t, %v", seed, step, got, err)
					}
					idle <- l
					continue
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(20+random.IntN(1000))*time.Millisecond)
				waiting.Go(func() {
					defer cancel()
					var wantAt time.Time
					want := background(func() error {
						defer func() { wantAt = time.Now() }()
						return reference.Wait(ctx)
					})
					err, at := l.Wait(ctx, 1), time.Now()
					if want := <-want; (err == nil) != (want == nil) || at.Sub(wantAt).Abs() > tolerance {
						t.Errorf("seed %d, step %d: Wait returned %v, want %v, %v late", seed, step, err, want, at.Sub(wantAt))
					}
					idle <- l
				})
			}
			waiting.Wait()
		}
	})
}

func TestRateLimiterRefundsCanceledWaitBeforeExit(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		c := d.dial()
		l := recipes.NewRateLimiter(c, "/r", 0.1, 1)
		must(t, l.Wait(within(t), 1))
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(5*time.Second, cancel)
		if err := l.Wait(ctx, 1); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		must(t, c.Close(within(t)))
		d.takes(4*time.Second, 5*time.Second, waitingForTokens(0.1, 1, 1)(d.dial()))
	})
}

func TestRateLimiterBoundsDebtOfKilledWaiters(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		killed := d.dial()
		ctx, stop := context.WithCancel(t.Context())
		var waiters sync.WaitGroup
		for range 200 {
			waiters.Go(func() { _ = recipes.NewRateLimiter(killed, "/r", 1, 1).Wait(ctx, 1) })
		}
		time.Sleep(3 * time.Second)
		d.HoldSession(killed.Session().ID) // so that no refund arrives
		stop()
		waiters.Wait()
		began := time.Now()
		err := recipes.NewRateLimiter(d.dial(), "/r", 1, 1).Wait(t.Context(), 1)
		if took := time.Since(began); err != nil || took < 25*time.Second || took > 35*time.Second {
			t.Errorf("the next call took %v: %v", took, err)
		}
		d.ReleaseSession(killed.Session().ID)
	})
}

// Each call waits for 80 s, so most have no reservation yet.
func TestRateLimiterIsFairBeyondHorizon(t *testing.T) {
	testkit.SkipSlow(t)
	onDistantServers(t, func(t *testing.T, d *distant) {
		const processes, rounds, limit = 40, 5, 0.5
		counts := d.compete(processes, func(c *client.Client) workStep {
			// Drain the initial burst so that no process starts a round ahead.
			l := recipes.NewRateLimiter(c, "/r", limit, 1)
			_, err := l.Allow(t.Context(), 1)
			must(t, err)
			return func(ctx context.Context) error { return l.Wait(ctx, 1) }
		}, sleeping(processes*rounds/limit*time.Second))
		if sumOf(counts) < processes*rounds-1 || slices.Min(counts) < rounds-1 || slices.Max(counts) > rounds+1 {
			t.Errorf("the processes took %v tokens, want %d each", counts, rounds)
		}
	})
}

func TestRateLimiterWaiterFollowsNewLimit(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		path := tree(t)
		l, operator := recipes.NewRateLimiter(dial(t), path, seldom, 1), recipes.NewRateLimiter(dial(t), path, seldom, 1)
		must(t, l.Wait(within(t), 1))
		waits := background(func() error { return l.Wait(t.Context(), 1) })
		time.Sleep(time.Second)
		must(t, operator.SetLimit(within(t), 10, 1))
		changed := time.Now()
		if err := <-waits; err != nil || time.Since(changed) > 10*time.Second {
			t.Errorf("%v after %v", err, time.Since(changed))
		}
	})
}

// The processes have reserved tokens at the old rate, which the bucket then counts at the new one.
func TestRateLimiterFollowsLoweredLimitAtOnce(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		const oldRate, newRate = 1000, 2
		const unchecked = 10 // tokens within a few round trips, of about 1 ms, at the old rate
		ctx, stop := context.WithCancel(t.Context())
		var served atomic.Int64
		var callers sync.WaitGroup
		for range 10 {
			limiter := recipes.NewRateLimiter(dial(t), "/r", oldRate, oldRate/10)
			for range 30 {
				callers.Go(func() {
					for limiter.Wait(ctx, 1) == nil {
						served.Add(1)
					}
				})
			}
		}
		time.Sleep(time.Second)
		must(t, recipes.NewRateLimiter(dial(t), "/r", newRate, newRate).SetLimit(within(t), newRate, newRate))
		served.Store(0)
		for second := int64(1); second <= 20; second++ {
			time.Sleep(time.Second)
			if excess := served.Load() - second*newRate; excess < -newRate || excess > unchecked {
				t.Errorf("%d calls were served in %d s", served.Load(), second)
			}
		}
		stop()
		callers.Wait()
	})
}

// Each process sleeps until its old due time, so it finds its token overdue.
func TestRateLimiterKeepsServingWhenRaised(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		var served atomic.Int64
		var callers sync.WaitGroup
		for range 20 {
			limiter := recipes.NewRateLimiter(dial(t), "/r", 1, 1)
			callers.Go(func() {
				for limiter.Wait(ctx, 1) == nil {
					served.Add(1)
				}
			})
		}
		time.Sleep(3 * time.Second)
		must(t, recipes.NewRateLimiter(dial(t), "/r", 2, 1).SetLimit(within(t), 2, 1))
		for second := 0; second < 30; second += 3 {
			served.Store(0)
			time.Sleep(3 * time.Second)
			if served.Load() == 0 {
				t.Errorf("no call was served from %d s to %d s", second, second+3)
			}
		}
		stop()
		callers.Wait()
	})
}

func TestRateLimiterDeliversReservedTokensOnTimeWhileServerIsSilent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const processes, interval = 10, 100 * time.Millisecond
		cluster := servertest.StartVirtual(t, 1)
		served := make(chan time.Time, processes)
		var sessions []client.SessionID
		for range processes {
			c := cluster.Client(t)
			sessions = append(sessions, c.Session().ID)
			go func() {
				if err := recipes.NewRateLimiter(c, "/r", 1/interval.Seconds(), 1).Wait(t.Context(), 1); err != nil {
					t.Error(err)
				}
				served <- time.Now()
			}()
		}
		time.Sleep(interval / 2)
		for _, id := range sessions {
			cluster.HoldSession(id)
		}
		first := <-served
		for i := 1; i < processes; i++ {
			if late := (<-served).Sub(first) - time.Duration(i)*interval; late > interval/2 {
				t.Errorf("token %d is %v late", i, late)
			}
		}
		for _, id := range sessions {
			cluster.ReleaseSession(id)
		}
	})
}

// The cluster clock normally stops when the last session ends.
func TestRateLimiterRefillsWithoutSessions(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		for run := range 3 {
			c := dial(t)
			if allowed, err := recipes.NewRateLimiter(c, "/r", 0.1, 2).Allow(within(t), 2); !allowed {
				t.Errorf("run %d was denied: %v", run, err)
			}
			must(t, c.Close(within(t)))
			time.Sleep(30 * time.Second)
		}
	})
}

// It replaces the default logger's output, so it must not run in parallel.
func TestRateLimiterWarnsOnceOfStoredLimit(t *testing.T) {
	defer log.SetOutput(log.Writer())
	c := servertest.StartVirtual(t, 1).Client(t)
	var logged bytes.Buffer
	log.SetOutput(&logged)
	first := recipes.NewRateLimiter(c, "/r", 1, 1)
	must(t, first.SetLimit(within(t), 100, 50))
	must(t, first.Wait(within(t), 1))
	for range 3 {
		must(t, recipes.NewRateLimiter(c, "/r", 100, 50).Wait(within(t), 1))
		must(t, recipes.NewRateLimiter(c, "/r", 5, 2).Wait(within(t), 1))
	}
	const want = "call SetLimit to change it path=/r stored_rate=100 stored_burst=50 rate=5 burst=2"
	if got := logged.String(); strings.Count(got, "rate limiter") != 1 || !strings.Contains(got, want) {
		t.Errorf("logged %q", got)
	}
}

// A mirror or an import can bring a bucket that was refilled on another cluster's clock.
func TestRateLimiterUsesBucketFromAnotherCluster(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		c, began := dial(t), time.Now()
		copied := tokenbucket.Bucket{Rate: 1, Burst: 100, DrawsMS: 1, Cluster: 7, RefilledMS: 1e12, WallMS: began.UnixMilli()}
		must(t, errorOf(c.Multi(within(t), client.CreateOp("/r", copied.Encode()))))
		must(t, recipes.NewRateLimiter(c, "/r", 1, 100).Wait(within(t), 3))
		if took := time.Since(began); took < 3*time.Second || took > 4*time.Second {
			t.Errorf("three tokens took %v", took)
		}
	})
}
