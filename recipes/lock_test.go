package recipes_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestLockFencesGrowWhenItsPathIsMadeAgain(t *testing.T) {
	c := view(t, tree(t))
	l := recipes.NewLock(c, "/l")
	var last client.Zxid
	for range 5 {
		h := acquire(t, l)
		if h.Fence() <= last {
			t.Errorf("fence %v after %v", h.Fence(), last)
		}
		last = h.Fence()
		release(t, h)
		if _, err := c.DeleteTree(within(t), "/l"); err != nil && !errors.Is(err, client.ErrNoNode) {
			t.Fatal(err)
		}
	}
}

func TestTryAcquireDoesNotWait(t *testing.T) {
	root := tree(t)
	l, other := recipes.NewLock(view(t, root), "/l"), recipes.NewLock(view(t, root), "/l")
	h, err := l.TryAcquire(within(t))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := other.TryAcquire(within(t)); !errors.Is(err, recipes.ErrHeld) || err.Error() != "lock /l: held by another: 1 in line" {
		t.Error(err)
	}
	release(t, h)
	if h, err = other.TryAcquire(within(t)); err != nil {
		t.Fatal(err)
	}
	release(t, h)
}

func TestMultiLockIsAllOrNone(t *testing.T) {
	root := tree(t)
	watcher := view(t, root)
	both := recipes.NewMultiLock(view(t, root), []string{"/b", "/a", "/b"})
	h := acquire(t, recipes.NewLock(view(t, root), "/a"))
	if _, err := both.TryAcquire(within(t)); !errors.Is(err, recipes.ErrHeld) {
		t.Error(err)
	}
	if n := countContenders(t, watcher, "/b"); n != 0 {
		t.Errorf("%d in line for what it could have had alone", n)
	}
	grants := queueUp(t, t.Context(), watcher, "/b", both)
	if _, err := recipes.NewLock(view(t, root), "/b").TryAcquire(within(t)); !errors.Is(err, recipes.ErrHeld) {
		t.Error(err)
	}
	release(t, h)
	h = granted(t, grants).hold
	if n := len(h.Checks()); n != 2 {
		t.Errorf("%d checks", n)
	}
	if _, err := watcher.DeleteTree(within(t), "/b"); err != nil { // one of two is lost: all is
		t.Fatal(err)
	}
	done(t, "the context", h.Context().Done())
	if _, err := h.Commit(within(t), client.CreateOp("/x", nil)); !errors.Is(err, recipes.ErrLost) {
		t.Error(err)
	}
	release(t, h)
	if n := countContenders(t, watcher, "/a"); n != 0 {
		t.Errorf("%d nodes are left", n)
	}
}

func TestCommitWritesOnlyWhileTheLockIsHeld(t *testing.T) {
	root := tree(t)
	c := view(t, root)
	h := acquire(t, recipes.NewLock(c, "/l"))
	results, err := h.Commit(within(t), client.CreateOp("/x", []byte("1")), client.GetOp("/x"))
	if err != nil || len(results) != 2 || results[0].Path != "/x" || string(results[1].Data) != "1" {
		t.Fatalf("%v, %v", results, err)
	}
	// A refusal of the user's own operation is told as such, by its own index.
	_, err = h.Commit(within(t), client.GetOp("/x"), client.CreateOp("/x", nil))
	if refused, ok := errors.AsType[*client.Error](err); !ok || refused.Index != 1 || !errors.Is(err, client.ErrNodeExists) {
		t.Errorf("%v", err)
	}
	// One that looks like the lock's own is not taken for it.
	if _, err = h.Commit(within(t), client.DeleteOp("/nothing")); errors.Is(err, recipes.ErrLost) || !errors.Is(err, client.ErrNoNode) {
		t.Errorf("%v", err)
	}
	// In a transaction of the user's own.
	result, err := c.Txn(within(t), client.If(h.Checks()...).Then(client.SetOp("/x", []byte("2"))))
	if err != nil || !result.Held {
		t.Errorf("%v, %v", result, err)
	}
	release(t, h)
	if _, err := h.Commit(within(t), client.SetOp("/x", nil)); !errors.Is(err, recipes.ErrReleased) {
		t.Error(err)
	}
	result, err = c.Txn(within(t), client.If(h.Checks()...).Then(client.SetOp("/x", []byte("3"))))
	if err != nil || result.Held {
		t.Errorf("%v, %v", result, err)
	}
}

// TestMultiLockLooksAfterAllItsPlaces: what it has had in one line while it waited in another may be gone when it gets the rest.
func TestMultiLockLooksAfterAllItsPlaces(t *testing.T) {
	root := tree(t)
	watcher := view(t, root)
	h := acquire(t, recipes.NewLock(view(t, root), "/b"))
	grants := queueUp(t, t.Context(), watcher, "/b", recipes.NewMultiLock(view(t, root), []string{"/a", "/b"}))
	if _, err := watcher.DeleteTree(within(t), "/a"); err != nil {
		t.Fatal(err)
	}
	other := acquire(t, recipes.NewLock(watcher, "/a"))
	release(t, h)
	refused(t, grants, recipes.ErrLost)
	if n := countContenders(t, watcher, "/b"); n != 0 {
		t.Errorf("%d are in line at the other path", n)
	}
	release(t, other)
	if _, err := recipes.NewMultiLock(watcher, nil).Acquire(within(t)); !errors.Is(err, client.ErrBadArguments) {
		t.Errorf("a lock of no path: %v", err)
	}
}

// TestALineHasOnlyThoseWhoStandInIt: a path may have other children, numbered ones too.
func TestALineHasOnlyThoseWhoStandInIt(t *testing.T) {
	c := view(t, tree(t))
	for range 3 {
		if _, _, err := c.Create(within(t), "/orders/order-", nil, client.Sequential(), client.Parents()); err != nil {
			t.Fatal(err)
		}
	}
	h, err := recipes.NewLock(c, "/orders").TryAcquire(within(t))
	if err != nil {
		t.Fatal(err)
	}
	release(t, h)
	release(t, acquire(t, recipes.NewLock(c, "/orders")))
}

// TestACommitThatWasInterruptedIsNoRefusal: if the hold's own context ends meanwhile the transaction may have been carried out.
func TestACommitThatWasInterruptedIsNoRefusal(t *testing.T) {
	c := view(t, tree(t))
	for range 20 {
		ctx, cancel := context.WithCancelCause(t.Context())
		h := acquire(t, recipes.NewLock(c, "/l"))
		go cancel(recipes.ErrLost)
		if _, err := h.Commit(ctx, client.CreateOp("/x-", nil, client.Sequential())); err != nil {
			if _, waited := errors.AsType[*client.WaitError](err); !waited || errors.Is(err, recipes.ErrLost) || !errors.Is(err, context.Canceled) {
				t.Errorf("%v", err)
			}
		}
		release(t, h)
	}
}

func TestReleaseWithTheHoldsOwnContext(t *testing.T) {
	c := view(t, tree(t))
	h := acquire(t, recipes.NewLock(c, "/l"))
	ctx, cancel := context.WithTimeout(h.Context(), time.Hour)
	defer cancel()
	if err := h.Release(ctx); err != nil {
		t.Error(err)
	}
	if n := countContenders(t, c, "/l"); n != 0 {
		t.Errorf("%d are in line", n)
	}
}

func TestReleaseWithAnEndedContextReleases(t *testing.T) {
	root := tree(t)
	c, other := view(t, root), recipes.NewLock(view(t, root), "/l")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for range 30 {
		if err := acquire(t, recipes.NewLock(c, "/l")).Release(ended); err != nil && !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		release(t, acquire(t, other))
	}
}

// TestAnEndedContextCostsNothing: whoever calls with one again and again does not write to the log.
func TestAnEndedContextCostsNothing(t *testing.T) {
	c := view(t, tree(t))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := c.Sync(within(t)); err != nil {
		t.Fatal(err)
	}
	before := c.LastZxid()
	for range 10 {
		if _, err := recipes.NewLock(c, "/l").Acquire(ended); !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}
	_, there, err := c.Exists(within(t), "/l")
	if err != nil || there {
		t.Errorf("the line is there: %v, %v; zxid %v before, %v after", there, err, before, c.LastZxid())
	}
}

// TestAWaitTellsWhyItsContextHasEnded: the kind of the end and its cause, but not so that it passes for an answer of the lock.
func TestAWaitTellsWhyItsContextHasEnded(t *testing.T) {
	root := tree(t)
	watcher := view(t, root)
	h := acquire(t, recipes.NewLock(view(t, root), "/l"))
	mine := errors.New("changed his mind")
	for _, each := range []struct {
		cause error
		told  bool
	}{{mine, true}, {context.Canceled, true}, {recipes.ErrLost, false}, {client.ErrSessionExpired, false}, {client.ErrClosed, false}} {
		ctx, cancel := context.WithCancelCause(t.Context())
		grants := queueUp(t, ctx, watcher, "/l", recipes.NewLock(view(t, root), "/l"))
		cancel(each.cause)
		g := <-grants
		if !errors.Is(g.err, context.Canceled) || errors.Is(g.err, each.cause) != each.told {
			t.Errorf("%v: %v", each.cause, g.err)
		}
	}
	release(t, h)
}
