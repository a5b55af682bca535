package recipes

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
)

// A Hold represents ownership of a lock, semaphore permits, leadership or a partition. It becomes
// permanently invalid when it is released, its node is deleted, or its session has ended or may
// have expired. Always call [Hold.Release], because an invalid hold may still block other
// processes. Release it before [client.Client.Export], or adopt it in the successor with
// [Lock.Resume].
//
// Until [Hold.Context] is canceled, the service grants the lock to no other process, provided that
// clock rates are similar. A context cannot stop a paused process or an in-flight request, however.
// Write to the tree with [Hold.Commit], and pass [Hold.Fence] to external resources for a
// [FenceGate] to check.
//
// A Hold is safe for concurrent use. It runs one goroutine per node until released.
type Hold struct {
	c      *client.Client
	op     string // operation name for errors, such as "lock"
	path   string // the recipe's path
	nodes  []node
	marked []contender // the same nodes, if they have LockDelay markers to delete; else nil

	ctx      context.Context // wraps h.ended, adding the acquiring context's values
	ended    context.Context
	cancel   context.CancelCauseFunc
	watchers sync.WaitGroup  // the goroutines that watch the nodes
	watches  []*client.Watch // per node, the watch that Release must close, or nil

	releaser releaser
	removing atomic.Bool // remove has been called

	// Held during endWith, so that its deletion of the node is not reported as a loss. A mutex
	// would stop the clock of a testing/synctest bubble while that write is in flight.
	finalCommit chan struct{}
}

// newHold returns a hold on nodes that the service has just confirmed. Its context carries the
// values of ctx. It fails if the session has ended or may have.
func newHold(ctx context.Context, c *client.Client, op, path string, nodes []node) (*Hold, error) {
	// Get the session's context before comparing session IDs. A client has one session at a time
	// and never returns to an old one. If the current session still owns the nodes, the context
	// obtained earlier therefore belongs to that session too.
	session := c.SessionContext()
	if c.Session().ID != nodes[0].owner {
		return nil, client.ErrSessionExpired
	}
	if session.Err() != nil {
		return nil, context.Cause(session)
	}
	h := &Hold{c: c, op: op, path: path, nodes: nodes, finalCommit: make(chan struct{}, 1)}
	h.ended, h.cancel = context.WithCancelCause(session)
	h.ctx = withValues{h.ended, ctx}
	h.watches = make([]*client.Watch, len(nodes))
	for i, n := range nodes {
		h.watchers.Go(func() { h.watches[i] = h.watch(n) })
	}
	return h, nil
}

// withValues is a context that also carries the values of a second context.
type withValues struct {
	context.Context
	values context.Context
}

// Value consults the embedded context first. Package context calls Value with a private key to find
// the nearest cancelable ancestor, and must find the embedded one in order to cancel derived
// contexts synchronously.
func (c withValues) Value(key any) any {
	if v := c.Context.Value(key); v != nil {
		return v
	}
	return c.values.Value(key)
}

// watch cancels the hold when n is deleted, and returns once the hold has ended. If the hold ended
// through Release, watch returns the watch without closing it. Release's deletion of the node fires
// the watch, which saves the request that would remove it.
func (h *Hold) watch(n node) *client.Watch {
	w := n.watch
	if n.watchDelay > 0 {
		_ = sleep.For(h.ctx, n.watchDelay) // the loop condition handles cancellation
	}
	for h.ctx.Err() == nil {
		if w == nil {
			w = h.setWatch(n)
			continue
		}
		select {
		case _, fired := <-w.C():
			if !fired {
				h.cancel(w.Err())
			}
			w = nil
		case <-h.ctx.Done():
		}
	}
	if errors.Is(context.Cause(h.ctx), ErrReleased) {
		return w
	}
	closeWatch(w)
	return nil
}

// setWatch sets a watch on a node of the hold. It returns nil if the hold has ended.
func (h *Hold) setWatch(n node) *client.Watch {
	var w *client.Watch
	stat, there, err := h.c.Exists(patience.Endless(h.ctx), n.path, local, client.WithWatch(&w))
	switch {
	case err != nil:
		h.cancel(err) // usually the session has ended, which also cancels the context
		return nil
	case there && stat.Czxid == n.czxid:
		return w
	}
	w.Close()
	h.finalCommit <- struct{}{}
	defer func() { <-h.finalCommit }()
	h.cancel(n.lossError(h.c))
	return nil
}

// Context returns a context that is canceled when ownership is no longer certain, before the
// service can grant the lock to another process. It carries the acquiring context's values but not
// its deadline.
//
// The cause is [ErrReleased], a wrapped [ErrLost], [client.ErrTooMany] if the connection's watch
// limit is reached, or a cause from [client.Client.SessionContext]: [client.ErrSuspect],
// [client.ErrSessionExpired], [client.ErrClosed] or [client.ErrHandedOver].
func (h *Hold) Context() context.Context { return h.ctx }

// Err returns nil while ownership is certain, and otherwise the cause of [Hold.Context]. It reads
// the clock, so it is accurate immediately after a process pause, even before the context is
// canceled. It does not block.
func (h *Hold) Err() error {
	if h.ctx.Err() != nil {
		return context.Cause(h.ctx)
	}
	switch s := h.c.Session(); {
	case s.ID != h.nodes[0].owner:
		return client.ErrSessionExpired
	case !s.Valid():
		if session := h.c.SessionContext(); session.Err() != nil {
			return context.Cause(session)
		}
		return client.ErrSuspect
	}
	return nil
}

// Fence returns the fencing token, the zxid that created the hold's node. It exceeds all earlier
// tokens for the same lock or job, even if the lock's path was deleted and recreated. It is unique
// across the service, except that jobs which a worker claims together share one.
func (h *Hold) Fence() client.Zxid { return h.nodes[0].czxid }

// Path returns the path of the hold's first or only node.
func (h *Hold) Path() string { return h.nodes[0].path }

// Checks returns operations that fail unless the lock is still held, independent of clocks. Use
// them as [client.If] conditions or at the start of a [client.Client.Multi].
func (h *Hold) Checks() []client.Op {
	checks := make([]client.Op, len(h.nodes))
	for i, n := range h.nodes {
		checks[i] = n.checkOp()
	}
	return checks
}

// Commit applies ops atomically if the lock is still held. Otherwise it writes nothing and returns
// an error wrapping [ErrLost], [ErrReleased] after [Hold.Release], or [client.ErrSessionExpired] if
// the session was not renewed. The service checks ownership, so Commit can succeed after the hold's
// context is canceled if the lock has not been reassigned. Other errors come from
// [client.Client.Multi], with Index relative to ops.
func (h *Hold) Commit(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
	if cause := context.Cause(h.ctx); errors.Is(cause, ErrReleased) {
		return nil, &Error{Op: "commit", Path: h.path, Err: ErrReleased}
	}
	return commit(ctx, h.c, h.path, h.Checks(), ops)
}

// commit applies operations guarded by checks; see [Hold.Commit].
func commit(ctx context.Context, c *client.Client, path string, checks, ops []client.Op) ([]client.Result, error) {
	results, err := c.Multi(ctx, slices.Concat(checks, ops)...)
	if err == nil {
		return results[len(checks):], nil
	}
	refused, ok := err.(*client.Error) // errors.As would also find one inside a WaitError
	switch {
	case !ok || errors.Is(err, client.ErrSessionExpired):
		return nil, withoutContextCause(err)
	case refused.Index < len(checks) && isGone(err):
		return nil, &Error{Op: "commit", Path: path, Err: ErrLost, Detail: "nothing was written"}
	case refused.Index >= len(checks):
		moved := *refused
		moved.Index -= len(checks)
		return nil, &moved
	}
	return nil, err
}

// commitAndEnd is like Commit for operations that delete the hold's node. On success the hold has
// ended and needs no release.
func (h *Hold) commitAndEnd(ctx context.Context, ops ...client.Op) (results []client.Result, err error) {
	err = h.endWith(func() (err error) {
		results, err = commit(patience.MustSend(ctx), h.c, h.path, h.Checks(), ops)
		return err
	})
	return results, err
}

// endWith is like commitAndEnd for a write that checks and deletes the hold's node by itself.
func (h *Hold) endWith(write func() error) error {
	h.finalCommit <- struct{}{}
	defer func() { <-h.finalCommit }()
	if errors.Is(context.Cause(h.ctx), ErrReleased) {
		return &Error{Op: "commit", Path: h.path, Err: ErrReleased}
	}
	err := write()
	if err == nil {
		h.cancel(ErrReleased)
		h.releaser.finish()
	}
	return err
}

// Release cancels the hold's context, deletes its node and waits until the lock is free. If the
// hold was already lost, it confirms that with the service and returns nil. It may be called
// repeatedly.
//
// Release returns ctx's cause if ctx is done first, or [client.ErrSuspect] if no server is
// reachable before the session may have expired. Either way the node is deleted on reconnect or
// session expiry. Release therefore returns within the session timeout. If the client has already
// been disconnected for longer than the timeout, Release returns in about two seconds. If ctx is
// already done, or is the hold's own context, which Release itself cancels, Release waits up to
// half a second. If the service rejects the deletion, Release returns that error and keeps trying
// in the background.
//
// While [client.Client.Export] is in progress, Release waits for the export to succeed or fail.
// After [client.ErrHandedOver] or [client.ErrClosed], the node remains until the session ends.
func (h *Hold) Release(ctx context.Context) error {
	ctx, cancel := h.cancelHold(ctx)
	defer cancel()
	return failedWaiting(h.c, "release", h.path, h.release(ctx))
}

// cancelHold cancels the hold's context and returns the context to use for the release.
func (h *Hold) cancelHold(ctx context.Context) (context.Context, context.CancelFunc) {
	return contextForRelease(ctx, h.cancel)
}

func (h *Hold) release(ctx context.Context) error {
	err := releaseWhileAlive(ctx, h.c, h.path, "it will be once a server is reachable or the session ends", &h.releaser, h.remove)
	if h.c.Session().ID != h.nodes[0].owner {
		h.releaser.finish() // the session has ended, which has deleted the nodes
		return nil
	}
	return err
}

// remove deletes the nodes of a canceled hold, and closes its watches.
func (h *Hold) remove(ctx context.Context) error {
	h.watchers.Wait()
	defer func() {
		for _, w := range h.watches {
			closeWatch(w)
		}
	}()
	remove := func(ctx context.Context) error {
		if h.marked != nil {
			return deleteMarked(ctx, h.c, h.marked)
		}
		return deleteNodes(ctx, h.c, h.nodes)
	}
	if h.removing.Swap(true) { // an earlier call failed, and is still being retried
		return retryDuringExport(ctx, h.c, remove)
	}
	return ensureRemoved(ctx, h.c, h.nodes, remove)
}
