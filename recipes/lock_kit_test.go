package recipes_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

// acquire takes a lock that must be had.
func acquire(t testing.TB, l *recipes.Lock) *recipes.Hold {
	t.Helper()
	h, err := l.Acquire(within(t))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func release(t testing.TB, h *recipes.Hold) {
	t.Helper()
	if err := h.Release(within(t)); err != nil {
		t.Fatal(err)
	}
}

// grant is how an Acquire in the background ended.
type grant struct {
	who  int
	hold *recipes.Hold
	err  error
}

// queueUp makes each lock Acquire in the background, one after the other, and returns when all are in line at path.
func queueUp(t testing.TB, ctx context.Context, watcher *client.Client, path string, locks ...*recipes.Lock) <-chan grant {
	t.Helper()
	before := countContenders(t, watcher, path)
	grants := make(chan grant, len(locks))
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	for i, l := range locks {
		all.Go(func() {
			h, err := l.Acquire(ctx)
			grants <- grant{i, h, err}
		})
		testkit.Eventually(t, "in line", func() bool { return countContenders(t, watcher, path) == before+i+1 })
	}
	return grants
}

func countContenders(t testing.TB, c *client.Client, path string) int {
	t.Helper()
	names, _, err := c.Children(within(t), path)
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		t.Fatal(err)
	}
	return len(names)
}

func granted(t testing.TB, grants <-chan grant) grant {
	t.Helper()
	select {
	case g := <-grants:
		if g.err != nil {
			t.Fatal(g.err)
		}
		return g
	case <-time.After(patience):
		t.Fatal("nobody got the lock")
		panic("unreachable")
	}
}

func refused(t testing.TB, grants <-chan grant, want error) {
	t.Helper()
	select {
	case g := <-grants:
		if !errors.Is(g.err, want) {
			t.Fatalf("%v, want %v", g.err, want)
		}
	case <-time.After(patience):
		t.Fatalf("still waiting, want %v", want)
	}
}

func cause(h *recipes.Hold) error { return context.Cause(h.Context()) }
