package recipes

import (
	"context"
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// A Barrier blocks processes until it is lifted.
//
//	/barriers/import    persistent: the barrier is raised while this node exists
//
// Wait returns only if the barrier was down at some point after the call, and it observes a lift
// even if the barrier is immediately raised again. Only callers of Wait are blocked. A barrier has
// no owner: it outlives the process that raised it, and any process may lift it. Waits survive
// reconnects and session renewal ([client.Config].Renew).
//
// Raise and Lift cost one write each; Wait costs a read and a watch. A lift wakes all waiters.
//
// A Barrier is stateless and safe for concurrent use. It corresponds to Curator's
// DistributedBarrier.
type Barrier struct {
	c    *client.Client
	path string
}

// NewBarrier returns the barrier at /barriers/NAME, or at name if that starts with a slash. Its
// parents need not exist. NewBarrier does not contact the service.
func NewBarrier(c *client.Client, name string) *Barrier {
	return &Barrier{c: c, path: layout.PathOf(layout.BarriersRoot, name)}
}

// Raise raises the barrier if it is not already raised. It fails with ctx's cause or an error from
// [client.Client.Create].
func (b *Barrier) Raise(ctx context.Context) error {
	_, _, err := b.c.Create(ctx, b.path, nil, client.IfAbsent(), client.ContainerParents())
	return failed("raise", b.path, err)
}

// Lift lifts the barrier, if raised, and unblocks all waiters. It fails with ctx's cause,
// [client.ErrSessionExpired], or [client.ErrNotEmpty] if the barrier node has children.
func (b *Barrier) Lift(ctx context.Context) error {
	err := b.c.Delete(patience.MustSend(ctx), b.path)
	if errors.Is(err, client.ErrNoNode) {
		return nil
	}
	return failed("lift", b.path, err)
}

// Wait blocks until the barrier is down. It fails with ctx's cause if ctx is done first. It also
// fails if the session expires and is not renewed.
func (b *Barrier) Wait(ctx context.Context) error {
	return failedWaiting(b.c, "wait", b.path, awaitAbsence(ctx, b.c, b.path, 0))
}

// awaitAbsence waits until the node created at czxid no longer exists at path. A zero czxid means
// the first node found there.
func awaitAbsence(ctx context.Context, c *client.Client, path string, czxid client.Zxid) error {
	first, level := origin{czxid: czxid}, linearizable
	for {
		if first.czxid != 0 { // once the client has seen the node, local reads are recent enough
			level = local
		}
		var w *client.Watch
		stat, there, err := c.Exists(ctx, path, level, client.WithWatch(&w))
		if readAgain(ctx, c, err) {
			continue
		}
		if err != nil {
			return err
		}
		if !there || !first.matches(origin{stat.Czxid, stat.CtimeMS}) {
			w.Close()
			return nil
		}
		// The channel is ready when the watch fires or its session ends. In both cases the next
		// iteration rereads the node, and that read returns the current state or an error.
		select {
		case <-w.C():
		case <-ctx.Done():
			w.Close()
			return contextError(ctx)
		}
	}
}
