package recipes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// ErrLapsed means that a lease was not renewed in time.
var ErrLapsed = errors.New("lease expired")

// A Lease is an exclusive lock with a fixed duration. It is independent of sessions and outlives
// the holder's client, process and machine unless released. Use it when exclusion must survive a
// crash, as for a nightly job that must not start twice, or for short-lived holders such as
// scripts. Otherwise prefer a [Lock], which supports waiting and is freed soon after a crash.
//
// A lease is a TTL node whose data identifies the holder. Do not create children under it; they
// prevent expiry.
//
// Until [LeaseHold.Context] is canceled, the service grants the lease to no other process, provided
// that clock rates are similar. The holder relies on the lease for 7/8 of the duration, measured
// from just before it sent its request. The service measures the full duration from the grant or
// renewal. It then deletes the node within about three seconds, or later if the cluster has no
// quorum. Each side uses only its own clock.
//
// External deletion goes undetected until the next [LeaseHold.Renew] or [LeaseHold.Commit]. As with
// any lock, protect actions that must not happen twice with Commit or the fencing token.
//
// Acquiring, renewing and releasing cost one write each and need no goroutine, watch or dedicated
// session.
//
// A Lease is safe for concurrent use. It corresponds to kazoo's NonBlockingLease, which compares
// wall clocks, and to Redis SET NX PX with a compare-and-delete script, using the node's czxid as
// the token.
type Lease struct {
	c    *client.Client
	path string
}

// A HeldError is an [ErrHeld] that identifies the lease holder.
type HeldError struct {
	Holder []byte // data stored by the holder
	Fence  client.Zxid
}

// Error returns a one-line message.
func (e *HeldError) Error() string { return fmt.Sprintf("%v: %q", ErrHeld, e.Holder) }

// Is reports whether target is [ErrHeld].
func (e *HeldError) Is(target error) bool { return target == ErrHeld }

// NewLease returns the lease at path, whose missing parents are [client.Provisional]. It does not
// contact the service.
func NewLease(c *client.Client, path string) *Lease { return &Lease{c, path} }

// TryAcquire acquires the lease for d, at millisecond resolution, and publishes holder (at most
// 1 MiB). It returns a [HeldError] if the lease is held, even by this process. If the response
// arrives so late that the lease has already lapsed, TryAcquire releases the lease and returns
// [ErrLapsed].
//
// If ctx is done first, TryAcquire releases any granted lease and returns ctx's cause. Other errors
// come from [client.Client.Create]. If the session expires during the call and [client.Unknown]
// reports true, an orphaned lease may remain until d elapses.
func (l *Lease) TryAcquire(ctx context.Context, holder []byte, d time.Duration) (*LeaseHold, error) {
	h, err := l.tryAcquire(ctx, bytes.Clone(holder), d)
	return h, failedWaiting(l.c, "lease", l.path, err)
}

func (l *Lease) tryAcquire(ctx context.Context, holder []byte, d time.Duration) (*LeaseHold, error) {
	for {
		began := time.Now()
		fence, err := acquireOrUndo(ctx, func(ctx context.Context) (client.Zxid, error) {
			_, stat, err := l.c.Create(ctx, l.path, holder, client.TTL(d), client.Parents(), client.Provisional())
			return stat.Czxid, err
		}, func(ctx context.Context, fence client.Zxid) error {
			return retryDuringExport(ctx, l.c, func(ctx context.Context) error { return l.deleteNode(ctx, fence) })
		})
		if err == nil {
			h := newLeaseHold(ctx, l, holder, fence, began, d)
			if err := h.Err(); err != nil {
				_ = h.Release(ctx) // if that fails, the lease expires
				return nil, err
			}
			return h, nil
		}
		if !errors.Is(err, client.ErrNodeExists) {
			return nil, err
		}
		n, err := l.c.Get(ctx, l.path, linearizable)
		if err == nil {
			return nil, &HeldError{n.Data, n.Stat.Czxid}
		}
		if !errors.Is(err, client.ErrNoNode) { // if the lease has just been freed, retry
			return nil, err
		}
	}
}

// Resume adopts a lease acquired by another process, or before a restart, and renews it for its
// original duration. The fencing token alone identifies the holder. The previous holder must no
// longer use or release its hold.
//
// Resume returns [ErrLost] if the lease no longer exists. It returns [ErrLapsed] if the response
// arrives so late that the renewed lease has already lapsed; Resume may then be retried. Other
// errors come from [client.Client.Set].
func (l *Lease) Resume(ctx context.Context, fence client.Zxid) (*LeaseHold, error) {
	h, err := l.resume(ctx, fence)
	return h, failedWaiting(l.c, "lease", l.path, err)
}

func (l *Lease) resume(ctx context.Context, fence client.Zxid) (*LeaseHold, error) {
	n, err := l.c.Get(ctx, l.path, linearizable)
	if errors.Is(err, client.ErrNoNode) || err == nil && (n.Stat.Czxid != fence || n.Stat.Kind != client.KindTTL) {
		return nil, ErrLost
	} else if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := l.renew(ctx, n.Data, fence); err != nil {
		return nil, err
	}
	h := newLeaseHold(ctx, l, n.Data, fence, began, time.Duration(n.Stat.TTLMS)*time.Millisecond)
	if err := h.Err(); err != nil {
		return nil, err
	}
	return h, nil
}

// renew restarts the TTL of the lease's node.
func (l *Lease) renew(ctx context.Context, holder []byte, fence client.Zxid) error {
	_, err := l.c.Set(ctx, l.path, holder, client.IfCzxid(fence))
	if errors.Is(err, client.ErrNoNode) || errors.Is(err, client.ErrMismatch) {
		return ErrLost
	}
	return err
}

// deleteNode deletes the lease's node if its czxid still equals fence.
func (l *Lease) deleteNode(ctx context.Context, fence client.Zxid) error {
	err := l.c.Delete(ctx, l.path, client.IfCzxid(fence))
	if errors.Is(err, client.ErrNoNode) || errors.Is(err, client.ErrMismatch) {
		return nil
	}
	return err
}
