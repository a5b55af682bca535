package recipes_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// createSequential creates an ephemeral sequential node, as a contender of any library does.
func createSequential(t *testing.T, c *client.Client, prefix string) string {
	t.Helper()
	path, _, err := c.Create(within(t), prefix, nil, client.Ephemeral(), client.Sequential(), client.Parents())
	must(t, err)
	return path
}

func awaitWaiter(t *testing.T, c *client.Client, path string) {
	t.Helper()
	testkit.Eventually(t, "one holder and one waiter", func() bool {
		e, err := recipes.Explain(t.Context(), c, path)
		return err == nil && len(e.Holders()) == 1 && len(e.Waiters()) == 1
	})
}

// acquireBehindForeign checks that a native "lock", "read" or "election" contender sees the foreign
// holder at path and waits until release is called.
func acquireBehindForeign(t *testing.T, c *client.Client, path, kind string, library recipes.Library, release func()) (h *recipes.Hold) {
	t.Helper()
	ctx, election := within(t), recipes.NewElection(c, path).CompatibleWith(library)
	lock := recipes.NewLock(c, path, recipes.CompatibleWith(library))
	if _, err := lock.TryAcquire(ctx); !errors.Is(err, recipes.ErrHeld) {
		t.Fatalf("TryAcquire beside a foreign holder: %v", err)
	}
	if _, led, err := election.Leader(ctx); !led {
		t.Fatalf("the foreign holder is not the leader: %v", err)
	}
	acquire := map[string]func(context.Context) (*recipes.Hold, error){
		"lock": lock.Acquire,
		"read": recipes.NewRWLock(c, path, recipes.CompatibleWith(library)).Read,
		"election": func(ctx context.Context) (*recipes.Hold, error) {
			l, err := election.Campaign(ctx, nil)
			if err != nil {
				return nil, err
			}
			return l.Hold, nil
		},
	}[kind]
	var released atomic.Bool
	result := make(chan error, 1)
	go func() {
		var err error
		if h, err = acquire(ctx); err == nil && !released.Load() {
			err = errors.New("acquired beside a foreign holder")
		}
		result <- err
	}()
	awaitWaiter(t, c, path)
	released.Store(true)
	release()
	must(t, <-result)
	return h
}

func TestLocksWaitForForeignContenders(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := dial(t)
		for prefix, library := range map[string]recipes.Library{
			"_c_1-lock-": recipes.Curator, "_c_1-latch-": recipes.CuratorLatch, "_c_1-__WRIT__": recipes.CuratorRW, "1f__lock__": recipes.Kazoo,
		} {
			for _, kind := range []string{"lock", "read", "election"} {
				path := tree(t)
				foreign := createSequential(t, c, path+"/"+prefix)
				h := acquireBehindForeign(t, c, path, kind, library, func() { must(t, c.Delete(within(t), foreign)) })
				if kind == "lock" { // a resumed hold must find its alias
					var err error
					h, err = recipes.NewLock(c, path).Resume(within(t), h.Path())
					must(t, err)
				}
				must(t, h.Release(within(t)))
				if names, _, _ := c.Children(within(t), path); len(names) > 0 {
					t.Errorf("%s with %s leaves %v", kind, library, names)
				}
			}
		}
	})
}

func TestExplainReportsUnsafeLockMix(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		c, ctx := cluster.Client(t), within(t)
		for _, tt := range []struct {
			path, foreign string
			library, want recipes.Library
		}{
			{"/unsafe", "1f__lock__", "", recipes.Kazoo},
			{"/native", "_c_1-lock-", "", ""},
			{"/compatible", "_c_1-__WRIT__", recipes.CuratorRW, ""},
		} {
			_, err := recipes.NewLock(c, tt.path, recipes.CompatibleWith(tt.library)).Acquire(ctx)
			must(t, err)
			createSequential(t, c, tt.path+"/"+tt.foreign)
			if e, err := recipes.Explain(ctx, c, tt.path); err != nil || e.IgnoredBy != tt.want {
				t.Errorf("%s is ignored by %q, want %q: %v", tt.path, e.IgnoredBy, tt.want, err)
			}
		}
	})
}

func TestSemaphoreRejectsForeignSemaphore(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c, path := dial(t), tree(t)
		createSequential(t, c, path+"/leases/_c_1-lease-")
		if _, err := recipes.NewSemaphore(c, path, 1).Acquire(within(t), 1); !errors.Is(err, client.ErrBadArguments) {
			t.Error(err)
		}
	})
}
