package recipes_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

// waitFor asks for something in a goroutine and returns when it is in line at path.
func waitFor(t testing.TB, watcher *client.Client, path string, ask func(context.Context) (*recipes.Hold, error)) <-chan grant {
	t.Helper()
	before, grants := countContenders(t, watcher, path), make(chan grant, 1)
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	ctx := within(t)
	all.Go(func() {
		h, err := ask(ctx)
		grants <- grant{hold: h, err: err}
	})
	testkit.Eventually(t, "in line", func() bool { return countContenders(t, watcher, path) > before })
	return grants
}

// toWrite is [recipes.RWLock.Write] as a function of the same type as Read.
func toWrite(l *recipes.RWLock) func(context.Context) (*recipes.Hold, error) {
	return func(ctx context.Context) (*recipes.Hold, error) {
		h, err := l.Write(ctx)
		if err != nil {
			return nil, err
		}
		return h.Hold, nil
	}
}

// stillWaits checks that somebody has got nothing yet. That it never will without another's doing, the model test shows.
func stillWaits(t testing.TB, what string, grants <-chan grant) {
	t.Helper()
	select {
	case g := <-grants:
		t.Fatalf("%s does not wait: %v", what, g.err)
	default:
	}
}

func reading(t testing.TB, l *recipes.RWLock) *recipes.Hold {
	t.Helper()
	h, err := l.Read(within(t))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func writing(t testing.TB, l *recipes.RWLock) *recipes.WriteHold {
	t.Helper()
	h, err := l.Write(within(t))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// A downgrade lets in the readers directly behind, and keeps its place, its fence and its label.
func TestDowngrade(t *testing.T) {
	path := tree(t)
	watcher := dial(t)
	label := []byte("shared\nis no more than a label")
	w := writing(t, recipes.NewRWLock(dial(t), path, recipes.WithLabel(label)))
	fence := w.Fence()
	first := waitFor(t, watcher, path, recipes.NewRWLock(dial(t), path).Read)
	second := waitFor(t, watcher, path, recipes.NewRWLock(dial(t), path).Read)
	writer := waitFor(t, watcher, path, toWrite(recipes.NewRWLock(dial(t), path)))
	late := waitFor(t, watcher, path, recipes.NewRWLock(dial(t), path).Read)
	stillWaits(t, "a reader, whom a label does not let pass,", first)
	for range 2 { // the second time without effect
		if err := w.Downgrade(within(t)); err != nil {
			t.Fatal(err)
		}
	}
	r1, r2 := granted(t, first).hold, granted(t, second).hold
	stillWaits(t, "the next writer", writer)
	stillWaits(t, "the reader behind it", late)
	if err := w.Err(); err != nil || w.Fence() != fence {
		t.Errorf("%v, fence %v, was %v", err, w.Fence(), fence)
	}
	if _, err := w.Commit(within(t), client.CreateOp(path+"-written", nil)); err != nil {
		t.Errorf("commit: %v", err)
	}
	if n, err := watcher.Get(within(t), w.Path()); err != nil || !strings.HasSuffix(string(n.Data), string(label)) {
		t.Errorf("data %q, %v", n.Data, err)
	}
	release(t, r1)
	release(t, w.Hold)
	stillWaits(t, "the next writer", writer)
	release(t, r2)
	next := granted(t, writer).hold
	if next.Fence() <= fence {
		t.Errorf("fence %v after %v", next.Fence(), fence)
	}
	release(t, next)
	release(t, granted(t, late).hold)
	if err := w.Downgrade(within(t)); !errors.Is(err, recipes.ErrReleased) {
		t.Errorf("after the release: %v", err)
	}
}

// With a lock-delay, readers wait as well when a writer was lost; after a reader, or a downgraded writer, nobody does.
func TestLockDelayOfReadersAndWriters(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		path, watcher := tree(t), dial(t)
		mine := func() (*client.Client, *recipes.RWLock) {
			c := dial(t)
			return c, recipes.NewRWLock(c, path, recipes.LockDelay(300*time.Millisecond))
		}
		for _, downgrade := range []bool{true, false} {
			lost, l := mine()
			w := writing(t, l)
			if downgrade {
				if err := w.Downgrade(within(t)); err != nil {
					t.Fatal(err)
				}
			}
			if err := watcher.KillSession(within(t), lost.Session().ID); err != nil {
				t.Fatal(err)
			}
			_, l = mine()
			h, err := l.TryRead(within(t))
			if downgrade && err != nil || !downgrade && !errors.Is(err, recipes.ErrHeld) {
				t.Fatalf("downgraded: %v, try: %v", downgrade, err)
			}
			if downgrade {
				release(t, h)
				continue
			}
			release(t, reading(t, l))
			release(t, writing(t, l).Hold)
		}
	})
}
