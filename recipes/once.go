package recipes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

const (
	// rememberMax is the longest a [Once] can retain a result: the maximum node TTL, 34 years.
	rememberMax = (1<<40 - 1) * time.Millisecond

	// storeRetryPause is the delay between attempts to store a result that was rejected by a quota,
	// a full cluster or throttling. storeWaitMax is how long [Once.Do] waits for those attempts
	// before it returns the error. It is longer than a burst of load lasts.
	storeRetryPause = time.Second
	storeWaitMax    = 10 * time.Second
)

// Once runs a step once per key across all processes and retains the result for a fixed time.
// Typical uses are payments keyed by order number, message deduplication, and jobs scheduled on
// every machine.
//
//	/once/results/key-order-17  TTL node containing the result
//	/once/locks/key-order-17    Lock held while the step runs
//
// Keys are arbitrary strings of up to a few thousand bytes, URL-escaped in node names.
//
// While a key's result is retained, [Once.Do] guarantees:
//
//   - At most one step runs at a time, within the limits described at [Hold], and none runs after a
//     step has completed.
//   - The step's result and operations are committed atomically, and only while the lock is held,
//     so the operations are applied exactly once.
//   - All callers receive the same result.
//
// If a step fails or its process crashes before committing, the next caller reruns it, so external
// side effects may occur twice. Make them idempotent, or have the resource check the key or the
// hold's fencing token (see [FenceGate]). A key whose result has expired is treated as new. A step
// that calls Do with its own key deadlocks.
//
// A retained key costs one read. A new key costs two reads and three writes, plus two reads, two
// writes and a wakeup per waiter.
//
// A Once is stateless and safe for concurrent use. It resembles idempotency keys in web APIs.
// Unlike Redis SET NX with an expiry, it records a step's completion rather than its start.
type Once struct {
	c        *client.Client
	path     string
	remember time.Duration
}

// A Step is a function run by [Once]. Its context carries the caller's values, has no deadline, and
// is canceled when the caller's context is done or the hold is lost. It returns a result of at most
// 1 MiB and up to 998 operations to commit with it. A step that stops early, as when its context is
// canceled, must return an error; otherwise it may be recorded as finished.
type Step func(ctx context.Context, h *Hold) (result []byte, ops []client.Op, err error)

// NewOnce returns the Once at /once/NAME, or at name if that starts with a slash. It need not
// exist. NewOnce does not contact the service. Results are retained for remember, from 1 ms to 34
// years on the service's clock.
func NewOnce(c *client.Client, name string, remember time.Duration) *Once {
	return &Once{c: c, path: layout.PathOf(layout.OnceRoot, name), remember: remember}
}

// Do returns the retained result for key. If there is none, it runs step, stores and returns the
// result, and sets ran. It blocks while another process runs the key's step. Canceling ctx cancels
// the step, and Do fails once the step returns. If ctx is canceled after the step has returned, Do
// may fail but the result may still be stored, in which case the next call returns it.
//
// If a quota or the cluster is full, Do fails before running the step, provided that the Once still
// retains the result of some earlier step. A step that has already started may use a quarter of the
// limit's headroom, at least 16 KiB, to store its result. If the result is still rejected, Do keeps
// the lock, retries the write and logs the failures. After ten seconds, or when ctx is done, Do
// returns the error. The retries continue in the background until the retention time has passed or
// the lock is lost, so the caller must not modify the data of the step's operations. If the process
// exits before the result is stored, the next caller runs the step again.
//
// Errors from step are returned but not retained. If the lock or session is lost during the step,
// Do writes nothing and returns [ErrLost] or [client.ErrSessionExpired]. An out-of-range retention
// time fails immediately with [client.ErrBadArguments]. Do can also return [client.ErrTooLarge] or
// an error from [Lock.Acquire] or [client.Client.Multi].
func (o *Once) Do(ctx context.Context, key string, step Step) (result []byte, ran bool, err error) {
	name := layout.OnceKeyPrefix + url.PathEscape(key)
	path := nodepath.Join(nodepath.Join(o.path, layout.OnceResultsName), name)
	if o.remember < time.Millisecond || o.remember > rememberMax {
		return nil, false, &Error{Op: "once", Path: path, Err: client.ErrBadArguments, Detail: fmt.Sprintf("result retention must be between 1ms and 34 years, not %v", o.remember)}
	}
	result, there, err := o.remembered(ctx, path)
	if !there && err == nil {
		result, ran, err = o.run(ctx, path, NewLock(o.c, nodepath.Join(nodepath.Join(o.path, layout.OnceLocksName), name)), step)
	}
	return result, ran, failed("once", path, err)
}

func (o *Once) run(ctx context.Context, path string, lock *Lock, step Step) (result []byte, ran bool, err error) {
	h, err := lock.Acquire(ctx)
	if err != nil {
		return nil, false, err
	}
	// A failed release does not affect the result; the lock is freed once the service is reachable.
	release := true
	defer func() {
		if release {
			_ = h.Release(ctx)
		}
	}()
	result, there, err := o.remembered(ctx, path) // the previous holder may have stored a result
	if there || err != nil {
		return result, false, err
	}
	alive, cancel := context.WithCancelCause(h.Context())
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { cancel(contextError(ctx)) })()
	result, ops, err := step(alive, h)
	if errors.Is(err, context.Canceled) && ctx.Err() == context.DeadlineExceeded && !errors.Is(err, context.DeadlineExceeded) {
		// The step's context has no deadline, so the step saw ctx's timeout as a cancellation.
		err = fmt.Errorf("%w: %w", ctx.Err(), err)
	}
	if err != nil {
		return nil, false, err
	}
	store := client.CreateOp(path, bytes.Clone(result), client.TTL(o.remember), client.Parents(), client.Provisional())
	ops = append(ops[:len(ops):len(ops)], store)
	// The step has run, so its result must be stored even if the caller gives up.
	if _, err = h.Commit(patience.MustSend(ctx), ops...); atLimit(err) {
		release = false
		stored := make(chan error, 1)
		go func() { stored <- o.storeAndRelease(h, path, ops) }()
		select {
		case err = <-stored:
		case <-time.After(storeWaitMax):
		case <-ctx.Done():
			err = fmt.Errorf("%w: %w", contextError(ctx), err)
		}
	}
	if err != nil {
		return nil, false, err
	}
	return result, true, nil
}

// isOnceResult reports whether the TTL node at path stores a [Once] result.
func isOnceResult(path string) bool {
	return strings.HasPrefix(nodepath.Name(path), layout.OnceKeyPrefix) && nodepath.Name(nodepath.Parent(path)) == layout.OnceResultsName
}

func atLimit(err error) bool { return isFull(err) || errors.Is(err, client.ErrThrottled) }

// storeAndRelease retries a commit that was rejected by a limit, then releases the lock. Releasing
// first would let the next caller repeat the step. It gives up after the retention time, when the
// result would have expired anyway.
func (o *Once) storeAndRelease(h *Hold, path string, ops []client.Op) (err error) {
	defer func() {
		if err != nil { // log the error, because Do may already have returned
			slog.Warn("coxswain: a finished step was not recorded and may run again", "path", path, "error", err)
		}
		_ = h.Release(h.Context())
	}()
	var failures retrylog.Streak
	for began := time.Now(); ; {
		if sleep.For(h.Context(), storeRetryPause) != nil {
			return h.Err()
		}
		_, err := h.Commit(patience.MustSend(h.Context()), ops...)
		if !atLimit(err) || time.Since(began) > o.remember {
			return err
		}
		failures.Note("once", path, err)
	}
}

// remembered returns the result stored at path and reports whether there is one.
func (o *Once) remembered(ctx context.Context, path string) ([]byte, bool, error) {
	n, err := o.c.Get(ctx, path, linearizable)
	if errors.Is(err, client.ErrNoNode) {
		return nil, false, nil
	}
	return n.Data, err == nil, err
}
