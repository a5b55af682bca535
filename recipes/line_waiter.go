package recipes

import (
	"context"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// A waiter waits on behalf of a contender. It also watches the contender's own node to detect its
// deletion. The caller must either call close or take ownership of the watch in the own field.
type waiter struct {
	c  *client.Client
	me contender
	// Watch on the contender's node; nil before watchOwn and after its event is received.
	own *client.Watch
}

func (w *waiter) close() { closeWatch(w.own) }

// An awaitFunc waits for a change to the node at path or to the contender's own node. passed
// reports that the contender need not wait any longer.
type awaitFunc func(ctx context.Context, path string) (passed bool, err error)

// wait calls await for each contender that rule picks, until there is none or await reports passed.
// On success, w.own is set and has not fired. Otherwise wait returns the rule's error, [ErrLost] if
// the contender's node is deleted, or an error if the session or ctx ends. It does not remove the
// contender.
func (w *waiter) wait(ctx context.Context, rule waitRule, await awaitFunc) error {
	guess := previousName(w.me.name)
	if w.me.alias != "" { // the predecessor probably has an alias too, so skip one more number
		guess = previousName(guess)
	}
	for {
		// Set the watch before reading the line, so that no later change is missed.
		if err := w.watchOwn(ctx); err != nil {
			return err
		}
		blocker, err := w.me.find(ctx, w.c, rule, guess)
		if err != nil {
			return err
		}
		guess = ""
		if blocker != "" {
			passed, err := await(ctx, nodepath.Join(w.me.line, blocker))
			if err != nil {
				return err
			}
			if !passed {
				continue
			}
		}
		// The contender's node may have been deleted and replaced by another node with the same
		// name. The deletion event arrives before any response that shows the new node, so a
		// non-blocking check of the watch detects this.
		select {
		case <-w.own.C():
			w.own = nil
		default:
			return nil
		}
	}
}

// watchOwn watches the contender's node unless w.own is already set. It fails if the node is gone.
func (w *waiter) watchOwn(ctx context.Context) error {
	if w.own != nil {
		return nil
	}
	stat, there, err := w.c.Exists(ctx, w.me.path, local, client.WithWatch(&w.own))
	if err == nil && (!there || stat.Czxid != w.me.czxid) {
		err = w.me.lossError(w.c)
	}
	return err
}

// awaitNode is the usual [awaitFunc]. first reports that the contender now heads the queue.
func (w *waiter) awaitNode(ctx context.Context, path string) (first bool, err error) {
	var other *client.Watch
	_, there, err := w.c.Exists(ctx, path, local, client.WithWatch(&other))
	if err != nil {
		return false, err
	}
	if !there {
		other.Close()
		return false, nil
	}
	return w.awaitEither(ctx, other)
}

// awaitEither waits for other or w.own to fire, and closes other. first reports that the contender
// now heads the queue.
func (w *waiter) awaitEither(ctx context.Context, other *client.Watch) (first bool, err error) {
	defer other.Close()
	select {
	case e, fired := <-other.C():
		if !fired {
			return false, other.Err()
		}
		// e.First is the czxid of the queue's new head, if the server reported one. Do not infer
		// from the deletion alone that this contender is first: the same transaction may also have
		// deleted this contender, and that event would arrive next.
		return e.First == w.me.czxid, nil
	case _, fired := <-w.own.C():
		if !fired {
			return false, w.own.Err()
		}
		w.own = nil
		return false, nil
	case <-ctx.Done():
		return false, contextError(ctx)
	}
}
