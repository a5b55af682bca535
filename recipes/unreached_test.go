package recipes_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestATimeoutDuringAnOutageSaysSo: who has waited in vain for a lock must see whether somebody has it or no server was reached.
func TestATimeoutDuringAnOutageSaysSo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		c := cluster.Client(t)
		waits := map[string]func(context.Context) error{
			"lock":      func(ctx context.Context) error { _, err := recipes.NewLock(c, "/lock").Acquire(ctx); return err },
			"read lock": func(ctx context.Context) error { _, err := recipes.NewRWLock(c, "/rw").Read(ctx); return err },
			"election":  func(ctx context.Context) error { _, err := recipes.NewElection(c, "/e").Campaign(ctx, nil); return err },
			"semaphore": func(ctx context.Context) error {
				_, err := recipes.NewSemaphore(c, "/s", 1).Acquire(ctx, 1)
				return err
			},
			"double barrier": func(ctx context.Context) error { _, err := recipes.NewDoubleBarrier(c, "/d", 2).Enter(ctx); return err },
			"queue":          func(ctx context.Context) error { _, err := recipes.NewQueue(c, "/q").Take(ctx); return err },
			"lease": func(ctx context.Context) error {
				_, err := recipes.NewLease(c, "/l").TryAcquire(ctx, nil, time.Minute)
				return err
			},
			"counter":      func(ctx context.Context) error { _, err := recipes.NewCounter(c, "/n").Add(ctx, 1); return err },
			"rate limiter": func(ctx context.Context) error { return recipes.NewRateLimiter(c, "/r", 1, 1).Wait(ctx, 1) },
		}

		busy := cluster.Client(t)
		for _, path := range []string{"/lock", "/rw"} {
			_, err := recipes.NewLock(busy, path).Acquire(within(t))
			must(t, err)
		}
		short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := waits["lock"](short); !errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), "session suspended") {
			t.Errorf("somebody has the lock: %v", err)
		}

		cluster.RefuseClients(0)
		testkit.Eventually(t, "suspended", func() bool { s, _ := c.State(); return s == client.Suspended && c.Err() != nil })
		for name, wait := range waits {
			bubble.Step(t, name, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
				defer cancel()
				if err := wait(ctx); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "session suspended: ") {
					t.Error(err)
				}
			})
		}
	})
}
