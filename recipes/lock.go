package recipes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// A Lock is a distributed mutual exclusion lock, granted in request order. Each waiter watches only
// its predecessor, so a release wakes one process. An uncontended acquisition costs one write.
//
// A multi-lock ([NewMultiLock]) acquires all its paths or none. It joins their queues in one
// transaction, so overlapping multi-locks cannot deadlock with each other.
//
// See [Hold] for the holder's guarantees. If the holder crashes, the lock is freed after its
// session expires, plus any [LockDelay]. A missing lock node is created as a container, which the
// service deletes after the last contender leaves.
//
// A Lock is stateless and safe for concurrent use. Each Acquire call queues separately, so a holder
// that calls it again waits for its own release; see [ReentrantLock].
type Lock struct {
	c        *client.Client
	paths    []string
	settings lockSettings
}

type lockSettings struct {
	data    []byte
	delay   time.Duration
	library Library
}

// A LockOption configures a lock.
type LockOption func(*lockSettings)

// WithLabel stores data (at most 1 MiB) in the contender's node for other processes to read. By
// default the node is empty. Do not overwrite the node's data directly. If the new data begins with
// "shared\n", other contenders take the node for a downgraded writer, and readers acquire the lock.
func WithLabel(data []byte) LockOption {
	return func(s *lockSettings) { s.data = slices.Clone(data) }
}

// NewLock returns the lock at /locks/NAME, or at name if that starts with a slash. It need not
// exist. NewLock does not contact the service.
func NewLock(c *client.Client, name string, options ...LockOption) *Lock {
	return NewMultiLock(c, []string{name}, options...)
}

// NewMultiLock returns a lock covering all the named locks; see [NewLock]. At least one is
// required; duplicates are ignored.
func NewMultiLock(c *client.Client, names []string, options ...LockOption) *Lock {
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = layout.PathOf(layout.LocksRoot, name)
	}
	l := &Lock{c: c, paths: slices.Compact(slices.Sorted(slices.Values(paths)))}
	for _, o := range options {
		o(&l.settings)
	}
	return l
}

// Acquire blocks until the lock is acquired. If ctx is done first, it leaves the queue and returns
// an error wrapping ctx's error and cause. If ctx is done while no server is reachable and the
// request to join the queue has not been sent, the request is dropped. If it has been sent, Acquire
// returns half a second later, and its node is deleted when the client reconnects.
//
// Acquire can also fail with [ErrLost] if its node is deleted, an error from
// [client.Client.Create], or [client.ErrSessionExpired], after which it may be retried in a new
// session.
func (l *Lock) Acquire(ctx context.Context) (*Hold, error) {
	h, err := l.acquire(ctx, waitForPrevious, true)
	return h, failedWaiting(l.c, "lock", l.name(), err)
}

// TryAcquire acquires the lock without waiting. It returns [ErrHeld] if any of the lock's paths has
// a holder or waiter.
func (l *Lock) TryAcquire(ctx context.Context) (*Hold, error) {
	if err := l.checkFree(ctx); err != nil {
		return nil, failed("lock", l.name(), err)
	}
	// Another contender may have joined since the check.
	h, err := l.acquire(ctx, failIfOccupied, false)
	return h, failedWaiting(l.c, "lock", l.name(), err)
}

// Resume adopts a lock from a session transferred by [client.Client.Export]. node is the previous
// owner's [Hold.Path], and the fencing token is preserved. If that owner was still waiting, Resume
// blocks like [Lock.Acquire]. On failure the node remains in place unless it was lost, and Resume
// may be retried. A reader or downgraded writer does not become exclusive by being resumed.
//
// It returns [ErrLost] if the session has no such node in the queue, [client.ErrBadArguments] for a
// multi-lock, and otherwise fails like Acquire.
func (l *Lock) Resume(ctx context.Context, node string) (*Hold, error) {
	h, err := l.resume(ctx, node)
	return h, failedWaiting(l.c, "lock", l.name(), err)
}

func (l *Lock) resume(ctx context.Context, path string) (*Hold, error) {
	if len(l.paths) != 1 {
		return nil, fmt.Errorf("%w: only a single-path lock can be resumed; this lock has %d paths", client.ErrBadArguments, len(l.paths))
	}
	me, err := findContender(ctx, l.c, l.name(), path, l.settings.library)
	if err != nil {
		return nil, err
	}
	return l.awaitGrant(ctx, lineEntry{contenders: []contender{me}}, waitForPrevious, true)
}

func (l *Lock) acquire(ctx context.Context, rule waitRule, wait bool) (*Hold, error) {
	if len(l.paths) == 0 {
		return nil, fmt.Errorf("%w: no lock path given", client.ErrBadArguments)
	}
	entered, err := retryFrozen(ctx, "lock", l.name(), wait, func() (lineEntry, error) {
		return joinLines(ctx, l.c, l.paths, lockPrefix, l.settings.data, l.settings.library)
	})
	if err != nil {
		return nil, err
	}
	h, err := l.awaitGrant(ctx, entered, rule, wait)
	if err != nil {
		runWithGrace(ctx, func(ctx context.Context) error { return l.leaveLines(ctx, entered.contenders) })
	}
	return h, err
}

// awaitGrant waits until the contenders are first in their queues and returns the hold. It does not
// remove the contenders on failure.
func (l *Lock) awaitGrant(ctx context.Context, entered lineEntry, rule waitRule, wait bool) (*Hold, error) {
	err := l.waitInLines(ctx, entered, rule)
	if err == nil && l.settings.delay > 0 {
		err = l.passLockDelay(ctx, entered.contenders, wait, false)
	}
	var h *Hold
	if err == nil {
		h, err = confirmHold(ctx, l.c, "lock", l.name(), entered.contenders)
	}
	if err != nil {
		for _, me := range entered.contenders {
			closeWatch(me.watch)
		}
		return nil, err
	}
	if l.settings.delay > 0 {
		h.marked = entered.contenders
	}
	return h, nil
}

// waitInLines waits in each queue in turn and stores the watches set on the contenders' nodes.
func (l *Lock) waitInLines(ctx context.Context, entered lineEntry, rule waitRule) error {
	if entered.alone {
		return nil
	}
	for i, me := range entered.contenders {
		w := waiter{c: l.c, me: me}
		if err := w.wait(ctx, rule, w.awaitNode); err != nil {
			w.close()
			return err
		}
		entered.contenders[i].watch = w.own
	}
	if len(entered.contenders) == 1 {
		return nil
	}
	// Recheck all nodes: while waiting in one queue, a deletion in another would have gone
	// unnoticed.
	reads := make([]client.ReadOp, len(entered.contenders))
	for i, me := range entered.contenders {
		reads[i] = client.ExistsOf(me.path)
	}
	results, _, err := l.c.MultiRead(ctx, reads, linearizable)
	if err != nil {
		return err
	}
	for i, me := range entered.contenders {
		if err := results[i].Err; err != nil && !errors.Is(err, client.ErrNoNode) {
			return err
		}
		if results[i].Err != nil || results[i].Stat.Czxid != me.czxid {
			return me.lossError(l.c)
		}
	}
	return nil
}

// leaveLines deletes the contenders and any [LockDelay] markers that they created.
func (l *Lock) leaveLines(ctx context.Context, contenders []contender) error {
	if l.settings.delay == 0 {
		return withdrawNodes(ctx, l.c, nodesOf(contenders))
	}
	return ensureRemoved(ctx, l.c, nodesOf(contenders), func(ctx context.Context) error { return deleteMarked(ctx, l.c, contenders) })
}

// checkFree fails if any of the lock's queues has a contender. It does not join them.
func (l *Lock) checkFree(ctx context.Context) error {
	for _, path := range l.paths {
		line, err := sampleLine(ctx, l.c, path, "", linearizable)
		if err != nil {
			return err
		}
		if _, err := failIfOccupied(line); err != nil {
			return &Error{Op: "lock", Path: path, Err: err}
		}
	}
	return nil
}

// name returns the lock's first path, which identifies it in errors.
func (l *Lock) name() string {
	if len(l.paths) == 0 {
		return "of no path"
	}
	return l.paths[0]
}
