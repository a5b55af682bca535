package recipes

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

const (
	// leaseMarginDivisor allows for clock drift: the holder gives up a lease 1/8 of its duration
	// before the service does. Package session uses the same margin and explains it.
	leaseMarginDivisor = 8

	// leaseLookEvery bounds how late a lease's expiry is noticed after a system suspend.
	leaseLookEvery = time.Second
)

// A LeaseHold represents ownership of a [Lease] and provides the same methods as [Hold]. It becomes
// permanently invalid when it is released, it lapses, or a renewal finds its node deleted. Unless
// released, a lapsed lease blocks others until the service deletes the node.
type LeaseHold struct {
	lease    *Lease
	holder   []byte
	fence    client.Zxid
	duration time.Duration

	ctx    context.Context
	cancel context.CancelCauseFunc

	releaser releaser

	mu    sync.Mutex
	until time.Time // the lease is guaranteed until this time
	timer *time.Timer
}

// newLeaseHold returns the hold of a lease that was requested after began and granted for d.
func newLeaseHold(ctx context.Context, l *Lease, holder []byte, fence client.Zxid, began time.Time, d time.Duration) *LeaseHold {
	h := &LeaseHold{lease: l, holder: holder, fence: fence, duration: d - d/leaseMarginDivisor}
	h.ctx, h.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	h.mu.Lock()
	defer h.mu.Unlock()
	h.until = began.Add(h.duration)
	h.timer = time.AfterFunc(min(h.left(), leaseLookEvery), h.look)
	return h
}

// look cancels the context once the lease has lapsed. It runs at least every [leaseLookEvery],
// because timers stop during system suspend.
func (h *LeaseHold) look() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ctx.Err() != nil {
		return
	}
	if left := h.left(); left > 0 {
		h.timer.Reset(min(left, leaseLookEvery))
	} else {
		h.cancel(ErrLapsed)
	}
}

// left returns how much longer the lease is guaranteed. It also checks the wall clock, because the
// monotonic clock stops during system suspend. The caller must hold mu.
func (h *LeaseHold) left() time.Duration {
	now := time.Now()
	return max(0, min(h.until.Sub(now), h.until.Round(0).Sub(now.Round(0))))
}

// Context returns a context that is canceled with cause [ErrLapsed], [ErrLost] or [ErrReleased]
// when ownership is no longer certain. It carries the acquiring context's values but not its
// deadline. After a system suspend, cancellation may lag by up to a second; [LeaseHold.Err] is
// accurate immediately.
func (h *LeaseHold) Context() context.Context { return h.ctx }

// Err returns nil while ownership is certain, and otherwise the cause of [LeaseHold.Context]. It
// reads the clock and does not block.
func (h *LeaseHold) Err() error {
	if h.ctx.Err() != nil {
		return context.Cause(h.ctx)
	}
	if h.Left() <= 0 {
		return ErrLapsed
	}
	return nil
}

// Left returns how long the lease is guaranteed without renewal, or 0 if it is no longer valid.
func (h *LeaseHold) Left() time.Duration {
	if h.ctx.Err() != nil {
		return 0
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.left()
}

// Fence returns the fencing token (see [Hold.Fence]), which also identifies the lease to
// [Lease.Resume]. Renewals do not change it.
func (h *LeaseHold) Fence() client.Zxid { return h.fence }

// Path returns the path of the lease's node.
func (h *LeaseHold) Path() string { return h.lease.path }

// Checks returns operations that fail unless the lease still exists; see [Hold.Checks].
func (h *LeaseHold) Checks() []client.Op {
	return []client.Op{client.CheckOp(h.lease.path, client.IfCzxid(h.fence))}
}

// Commit applies ops atomically only if the lease still exists; see [Hold.Commit]. It does not
// consult a clock, so it may succeed after the hold's context is canceled.
func (h *LeaseHold) Commit(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
	if errors.Is(context.Cause(h.ctx), ErrReleased) {
		return nil, &Error{Op: "commit", Path: h.lease.path, Err: ErrReleased}
	}
	return commit(ctx, h.lease.c, h.lease.path, h.Checks(), ops)
}

// Renew restarts the lease's original duration. It returns the cause of the hold's context if the
// hold is already invalid, or [ErrLost] if the node was deleted. If ctx is done first or
// [client.Client.Set] fails, the lease may have been extended, but the hold does not assume so;
// Renew may be retried.
func (h *LeaseHold) Renew(ctx context.Context) error {
	err := h.Err()
	if err == nil {
		began := time.Now()
		err = withoutContextCause(h.lease.renew(ctx, h.holder, h.fence))
		if errors.Is(err, ErrLost) {
			h.cancel(ErrLost)
		}
		if err == nil {
			err = h.renewed(began)
		}
	}
	return failed("renew", h.lease.path, err)
}

// renewed restarts the lease period at began, unless the lease has already ended.
func (h *LeaseHold) renewed(began time.Time) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.left() <= 0 {
		h.cancel(ErrLapsed) // the timer has not fired yet, but a lapsed lease must not be revived
	}
	if h.ctx.Err() != nil {
		return context.Cause(h.ctx)
	}
	if until := began.Add(h.duration); until.After(h.until) {
		h.until = until
	}
	return nil
}

// Release cancels the hold's context, deletes its node and waits until the lease is free. It
// returns nil if the lease already expired or was reassigned, and may be called repeatedly.
//
// Like [Hold.Release], it returns ctx's cause if ctx is done first, or [client.ErrSuspect] if no
// server is reachable. Either way the node is deleted on reconnect or expires. Other errors come
// from [client.Client.Delete]. If ctx is already done or is the hold's own context, Release waits
// up to half a second.
func (h *LeaseHold) Release(ctx context.Context) error {
	ctx, cancel := contextForRelease(ctx, h.cancel)
	defer cancel()
	h.timer.Stop()
	err := releaseWhileAlive(ctx, h.lease.c, h.lease.path, "it will be once a server is reachable or the lease expires", &h.releaser,
		func(ctx context.Context) error { return h.lease.deleteNode(ctx, h.fence) })
	return failed("release", h.lease.path, err)
}
