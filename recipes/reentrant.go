package recipes

import (
	"context"
	"sync"

	"github.com/coxswain-io/coxswain/client"
)

// A ReentrantLock is a [Lock] that its holder can acquire recursively.
//
// Because Go has no thread identity, the context identifies the holder. If ctx derives from
// [ReentrantHold.With] or [ReentrantHold.Context] for the same ReentrantLock, Acquire reenters
// immediately without contacting the service. With any other context, Acquire queues as a new
// caller. If the holder's own goroutine does that, it deadlocks.
//
//	func transfer(ctx context.Context) error {
//		h, err := lock.Acquire(ctx)
//		…
//		defer h.Release(ctx)
//		return withdraw(h.With(ctx)) // reenters; canceled with the request or the hold
//	}
//
// Goroutines that share such a context hold the lock jointly and do not exclude each other.
//
// The lock is freed when all holds are released, in any order. Reentry adds no requests. Nested
// holds share one node and fencing token, provide the guarantees of [Hold], and are all canceled if
// the lock is lost. A ReentrantLock and a Lock on the same path exclude each other.
//
// A ReentrantLock is safe for concurrent use. It corresponds to Curator's InterProcessMutex, which
// identifies callers by thread.
type ReentrantLock struct {
	lock *Lock
}

// NewReentrantLock returns the lock at /locks/NAME, or at name if that starts with a slash. It need
// not exist. NewReentrantLock does not contact the service. Reentry does not extend to other
// ReentrantLock values, even for the same path.
func NewReentrantLock(c *client.Client, name string, options ...LockOption) *ReentrantLock {
	return &ReentrantLock{NewLock(c, name, options...)}
}

// Acquire reenters the lock if ctx derives from an acquisition that has not been fully released. If
// that acquisition was lost, it returns the cause of the hold's context. Otherwise it blocks and
// fails like [Lock.Acquire].
func (l *ReentrantLock) Acquire(ctx context.Context) (*ReentrantHold, error) {
	return l.acquire(ctx, l.lock.Acquire)
}

// TryAcquire is like Acquire but returns [ErrHeld] if another caller holds or is waiting for the
// lock.
func (l *ReentrantLock) TryAcquire(ctx context.Context) (*ReentrantHold, error) {
	return l.acquire(ctx, l.lock.TryAcquire)
}

func (l *ReentrantLock) acquire(ctx context.Context, first func(context.Context) (*Hold, error)) (*ReentrantHold, error) {
	if e, ok := ctx.Value(entriesKey{l}).(*entries); ok {
		if entered, err := e.enterAgain(ctx); err != nil {
			return nil, failed("lock", l.lock.name(), err)
		} else if entered {
			return newReentrantHold(ctx, e), nil
		}
	}
	e := &entries{lock: l, count: 1}
	ctx = context.WithValue(ctx, entriesKey{l}, e)
	var err error
	if e.hold, err = first(ctx); err != nil {
		return nil, err
	}
	return newReentrantHold(ctx, e), nil
}

// entriesKey is the context key for a lock's *entries.
type entriesKey struct{ lock *ReentrantLock }

// entries counts the nested acquisitions that share one hold.
type entries struct {
	lock *ReentrantLock
	hold *Hold // set before any other goroutine can see it

	mu    sync.Mutex
	count int // 0 once the lock is released
}

// enterAgain adds a nested acquisition, unless all earlier ones have been released. It fails if the
// lock is lost or ctx is done.
func (e *entries) enterAgain(ctx context.Context) (entered bool, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.count == 0 {
		return false, nil
	}
	if err := e.hold.Err(); err != nil {
		return false, err
	}
	if ctx.Err() != nil {
		return false, contextError(ctx)
	}
	e.count++
	return true, nil
}

// leave removes one acquisition and reports whether it was the last.
func (e *entries) leave() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.count--
	return e.count == 0
}

// A ReentrantHold is one acquisition of a [ReentrantLock] and must be released. It provides the
// same methods as [Hold].
type ReentrantHold struct {
	of     *entries
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu       sync.Mutex
	released bool
	last     bool // h was the last outstanding acquisition, so releasing it frees the lock
}

func newReentrantHold(ctx context.Context, e *entries) *ReentrantHold {
	h := &ReentrantHold{of: e}
	ended, cancel := context.WithCancelCause(e.hold.ended)
	h.ctx, h.cancel = withValues{ended, ctx}, cancel
	return h
}

// Context is like [Hold.Context], but is also canceled with cause [ErrReleased] when h is released.
// It carries the acquiring context's values but not its deadline. Passing it or a derived context
// to Acquire reenters the lock.
func (h *ReentrantHold) Context() context.Context { return h.ctx }

// With returns a context derived from ctx that is also canceled with [ReentrantHold.Context], with
// the same cause. Passing it or a derived context to Acquire reenters the lock. Each call retains
// memory until cancellation, so call With once per hold or request, not in a loop.
func (h *ReentrantHold) With(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(context.WithValue(ctx, entriesKey{h.of.lock}, h.of))
	stop := context.AfterFunc(h.ctx, func() { cancel(context.Cause(h.ctx)) })
	context.AfterFunc(ctx, func() { stop() })
	return ctx
}

// Err returns nil while h is unreleased and ownership is certain, and otherwise the reason. See
// [Hold.Err].
func (h *ReentrantHold) Err() error {
	if h.ctx.Err() != nil {
		return context.Cause(h.ctx)
	}
	return h.of.hold.Err()
}

// Fence returns the fencing token, which nested holds share. See [Hold.Fence].
func (h *ReentrantHold) Fence() client.Zxid { return h.of.hold.Fence() }

// Path returns the path of the lock's node.
func (h *ReentrantHold) Path() string { return h.of.hold.Path() }

// Checks returns operations that fail unless the lock is still held; see [Hold.Checks].
func (h *ReentrantHold) Checks() []client.Op { return h.of.hold.Checks() }

// Commit applies ops atomically if the lock is still held; see [Hold.Commit]. It returns
// [ErrReleased] after h is released.
func (h *ReentrantHold) Commit(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
	if h.left() {
		return nil, &Error{Op: "commit", Path: h.of.hold.path, Err: ErrReleased}
	}
	return h.of.hold.Commit(ctx, ops...)
}

// Release releases h and cancels its context. The last outstanding hold frees the lock and can fail
// like [Hold.Release]; the others return nil without contacting the service. Release may be called
// repeatedly. If ctx is cancelable and derives from h or from another hold that shares the lock
// with h through reentry, releasing may cancel ctx itself. Release then ignores ctx and waits up to
// half a second; wrap ctx in context.WithoutCancel to wait longer.
func (h *ReentrantHold) Release(ctx context.Context) error {
	own := ctx.Value(entriesKey{h.of.lock}) == h.of && ctx.Done() != nil
	last := h.leave()
	h.cancel(ErrReleased)
	if !last {
		return nil
	}
	if own {
		grace, cancel := context.WithTimeout(detach(ctx), withdrawGrace)
		defer cancel()
		ctx = grace
	}
	return h.of.hold.Release(ctx)
}

// left reports whether h was released, even if its context had already been canceled for another
// reason.
func (h *ReentrantHold) left() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.released
}

// leave marks h as released and reports whether it was the last outstanding acquisition. Repeated
// calls return the same result.
func (h *ReentrantHold) leave() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.released {
		h.released, h.last = true, h.of.leave()
	}
	return h.last
}
