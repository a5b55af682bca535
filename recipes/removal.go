package recipes

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
)

// removalPauseMax is the longest delay between attempts to delete a node, if the service rejects
// them. It bounds how long the node blocks others once the cause is gone.
const removalPauseMax = 5 * time.Second

// ensureRemoved runs remove, which deletes nodes and is safe to repeat, and returns its error. If
// the service rejects it, the attempts continue in the background until the nodes are gone or their
// session has ended. An abandoned node would block the other contenders.
func ensureRemoved(ctx context.Context, c *client.Client, nodes []node, remove func(context.Context) error) error {
	err := retryDuringExport(ctx, c, remove)
	if err != nil && ownerAlive(c, nodes[0]) {
		go keepRemoving(detach(ctx), c, nodes, remove)
	}
	return err
}

func keepRemoving(ctx context.Context, c *client.Client, nodes []node, remove func(context.Context) error) {
	var failures retrylog.Streak
	for pause := rereadPause; waitConnected(c, nodes[0], pause); pause = min(2*pause, removalPauseMax) {
		err := remove(ctx)
		// The denial may concern another session's node that has reused the name.
		if err == nil || errors.Is(err, client.ErrNoAuth) && !mayOwnAny(ctx, c, nodes) {
			return
		}
		failures.Note("delete", nodes[0].path, err)
	}
}

// mayOwnAny reports false if the service confirms that the session owns none of nodes. That needs
// no permission.
func mayOwnAny(ctx context.Context, c *client.Client, nodes []node) bool {
	owned, err := c.Ephemerals(ctx, "/", local)
	return err != nil || slices.ContainsFunc(nodes, func(n node) bool {
		return slices.Contains(owned, n.path) || slices.Contains(owned, n.alias)
	})
}

// ownerAlive reports whether c still has the session that owns n.
func ownerAlive(c *client.Client, n node) bool {
	state, _ := c.State()
	return !state.Final() && c.Session().ID == n.owner
}

// waitConnected waits until c has been connected for d without interruption. It reports false as
// soon as n's session ends.
func waitConnected(c *client.Client, n node, d time.Duration) bool {
	for {
		state, changed := c.State()
		if !ownerAlive(c, n) {
			return false
		}
		var passed <-chan time.Time
		if state == client.Connected {
			passed = time.After(d)
		}
		select {
		case <-passed:
			return true
		case <-changed:
		}
	}
}
