package recipes_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// Two workers keep the bucket empty, so a third process rarely wins a race for its tokens.
func TestRateLimiterServesDeadlinesBesideBacklog(t *testing.T) {
	const calls, near, far = 20, 2 * time.Millisecond, 80 * time.Millisecond
	for _, test := range []struct {
		name                 string
		rate, burst, n       int
		rtt, pause, deadline time.Duration
	}{
		{"near", 10, 1, 1, near, 1500 * time.Millisecond, time.Second},
		{"distant", 20, 5, 1, far, 1500 * time.Millisecond, time.Second},
		{"distant and frequent", 20, 5, 1, far, 300 * time.Millisecond, time.Second},
		{"large", 20, 10, 5, near, 1200 * time.Millisecond, time.Second},
		{"large and patient", 20, 10, 10, near, 1200 * time.Millisecond, 3 * time.Second},
	} {
		t.Run(test.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				cluster := servertest.StartVirtual(t, 3)
				cluster.Delay(near/2, 0)
				cluster.Delay(test.rtt/2, 1)
				limiterAt := func(server int) *recipes.RateLimiter {
					c := cluster.Client(t, func(c *client.Config) { c.Servers = c.Servers[server : server+1] })
					return recipes.NewRateLimiter(c, "/r", float64(test.rate), test.burst)
				}
				caller := limiterAt(1)
				ctx, stop := context.WithCancel(t.Context())
				var tokens atomic.Int64
				var workers sync.WaitGroup
				for range 2 {
					worker := limiterAt(0)
					workers.Go(func() {
						for worker.Wait(ctx, 1) == nil {
							tokens.Add(1)
						}
					})
				}

				began, served := time.Now(), 0
				for range calls {
					time.Sleep(test.pause)
					ctx, cancel := context.WithTimeout(ctx, test.deadline)
					if caller.Wait(ctx, test.n) == nil {
						served++
						tokens.Add(int64(test.n))
					}
					cancel()
				}
				share := float64(tokens.Load()) / time.Since(began).Seconds() / float64(test.rate)
				stop()
				workers.Wait()
				if served < calls*9/10 || share < 0.8 {
					t.Errorf("%d of %d calls were served, and %.0f%% of the rate was delivered", served, calls, 100*share)
				}
			})
		})
	}
}
