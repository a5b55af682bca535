package recipes_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// All sleeps in this file are on virtual time.

// keepWaiting starts callers that wait for one token after another, and counts them in served. It
// returns a function that stops the callers.
func keepWaiting(t *testing.T, l *recipes.RateLimiter, callers int, served *atomic.Int64) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for range callers {
		running.Go(func() {
			for l.Wait(ctx, 1) == nil {
				served.Add(1)
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// wantServed checks how many calls are served in each of the next intervals.
func wantServed(t *testing.T, served *atomic.Int64, intervals int, each time.Duration, least, most int64) {
	t.Helper()
	for i := range intervals {
		served.Store(0)
		time.Sleep(each)
		if n := served.Load(); n < least || n > most {
			t.Errorf("%d calls were served in interval %d, want %d to %d", n, i, least, most)
		}
	}
}

func TestRateLimiterKeepsBurstWhenResumed(t *testing.T) {
	onLimiterServer(t, func(t *testing.T) {
		var served atomic.Int64
		for range 30 {
			defer keepWaiting(t, recipes.NewRateLimiter(dial(t), "/r", 10, 1), 1, &served)()
		}
		operator := recipes.NewRateLimiter(dial(t), "/r", 10, 1)
		time.Sleep(2 * time.Second)
		must(t, operator.SetLimit(within(t), seldom, 1))
		time.Sleep(14 * time.Second)
		must(t, operator.SetLimit(within(t), 10, 1))
		wantServed(t, &served, 15, time.Second, 9, 11)
	})
}

func TestRateLimiterKeepsServingAfterDeepCut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		cluster.Delay(20 * time.Millisecond)
		var served atomic.Int64
		for range 10 {
			defer keepWaiting(t, recipes.NewRateLimiter(cluster.Client(t), "/r", 1000, 100), 30, &served)()
		}
		time.Sleep(time.Second)
		must(t, recipes.NewRateLimiter(cluster.Client(t), "/r", 2, 2).SetLimit(within(t), 2, 2))
		time.Sleep(time.Second)
		wantServed(t, &served, 40, 2*time.Second, 3, 6)
	})
}
