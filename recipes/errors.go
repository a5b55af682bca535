package recipes

import (
	"context"
	"errors"

	"github.com/coxswain-io/coxswain/client"
)

// Errors for use with errors.Is. Recipes also return errors from package client.
var (
	// ErrHeld means that a non-blocking call found the resource held by another process.
	ErrHeld = errors.New("held by another")

	// ErrLost means that a holder's or waiter's node was deleted externally. The session is still
	// alive.
	ErrLost = errors.New("not held any more")

	// ErrReleased means that the caller released or closed the resource.
	ErrReleased = errors.New("released")

	// ErrInvalid means that a value does not match its type or fails validation. The returned error
	// also wraps the reason.
	ErrInvalid = errors.New("invalid value")
)

// An Error records a failed recipe operation and wraps its cause.
type Error struct {
	Op     string // "lock", "campaign", "commit"
	Path   string // recipe's path
	Err    error  // from this package, package client or the caller's context
	Detail string // optional explanatory clause
}

// Error formats e on one line as "op path: cause: detail".
func (e *Error) Error() string {
	text := e.Op + " " + e.Path + ": " + e.Err.Error()
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	return text
}

// Unwrap returns the underlying error.
func (e *Error) Unwrap() error { return e.Err }

// failed wraps err with op and path. It does not wrap nil or an error that already has the same op
// and path.
func failed(op, path string, err error) error {
	err = withoutContextCause(err)
	if e, ok := err.(*Error); err == nil || ok && e.Op == op && e.Path == path {
		return err
	}
	return &Error{Op: op, Path: path, Err: err}
}

// failedWaiting is like failed for operations that wait on other processes. If the context ended
// while no server was reachable, the error says so, since contention may not have been the cause.
func failedWaiting(c *client.Client, op, path string, err error) error {
	err = failed(op, path, err)
	e, ok := err.(*Error)
	if !ok || e.Detail != "" || !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
		return err
	}
	if _, said := errors.AsType[*client.WaitError](err); said {
		return err
	}
	if state, _ := c.State(); !state.Final() {
		if unreached := c.Err(); unreached != nil {
			return &Error{Op: e.Op, Path: e.Path, Err: e.Err, Detail: "session " + state.String() + ": " + unreached.Error()}
		}
	}
	return err
}

// isGone reports whether a delete failed because the caller's node was already deleted or its
// session ended, leaving nothing to release.
func isGone(err error) bool {
	return errors.Is(err, client.ErrNoNode) || errors.Is(err, client.ErrMismatch) || errors.Is(err, client.ErrSessionExpired)
}

// isFull reports whether a write was rejected because it needs space.
func isFull(err error) bool {
	return errors.Is(err, client.ErrNoSpace) || errors.Is(err, client.ErrQuotaExceeded)
}

// isConflict reports whether a transaction failed because of a concurrent change.
func isConflict(err error) bool {
	return errors.Is(err, client.ErrMismatch) || errors.Is(err, client.ErrNodeExists) || errors.Is(err, client.ErrNoNode)
}

// isRejection reports whether the service rejected a request, and the session continues.
func isRejection(err error) bool {
	_, rejected := errors.AsType[*client.Error](err)
	return rejected && !errors.Is(err, client.ErrSessionExpired)
}

// readAgain reports whether a failed read should be retried because the session is being renewed
// (Config.Renew) or a listing outlasted the servers' history. It returns false once ctx is done,
// even if ctx's cause is one of those errors.
func readAgain(ctx context.Context, c *client.Client, err error) bool {
	state, _ := c.State()
	return ctx.Err() == nil && !state.Final() && (errors.Is(err, client.ErrSessionExpired) || errors.Is(err, client.ErrCompacted))
}

// contextError returns an error that combines ctx's error and its cause.
func contextError(ctx context.Context) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if cause == err {
		return err
	}
	return &endedContext{err, cause}
}

// endedContext is the error for a context whose cause differs from its Err.
type endedContext struct{ err, cause error }

func (e *endedContext) Error() string { return e.err.Error() + ": " + e.cause.Error() }

// Unwrap omits a cause that could be mistaken for the call's result.
func (e *endedContext) Unwrap() []error {
	if looksLikeAnswer(e.cause) {
		return []error{e.err}
	}
	return []error{e.err, e.cause}
}

// looksLikeAnswer reports whether a context's cause could be mistaken for the result of the call
// that used the context. For example, ErrLost from another hold's context refers to that hold, not
// to the one the call operates on.
func looksLikeAnswer(cause error) bool {
	for _, other := range []error{
		ErrHeld, ErrLost, ErrReleased, ErrLapsed, ErrEmpty, ErrFenced, ErrInvalid, ErrNoInstance, ErrNoVersion, ErrOverflow,
		ErrUndecided, ErrUnhealthy, ErrVoted, client.ErrClosed, client.ErrSuspect,
	} {
		if errors.Is(cause, other) {
			return true
		}
	}
	_, ours := errors.AsType[*Error](cause)
	_, refusal := errors.AsType[*client.Error](cause)
	_, code := errors.AsType[client.Code](cause)
	_, wait := errors.AsType[*client.WaitError](cause)
	return ours || refusal || code || wait
}

// withoutContextCause hides the cause of a [client.WaitError] from errors.Is if it could be
// mistaken for the call's result; see looksLikeAnswer.
func withoutContextCause(err error) error {
	if w, ok := err.(*client.WaitError); ok && looksLikeAnswer(w.Cause) {
		return &interruptedError{w}
	}
	return err
}

// interruptedError is a WaitError with its cause hidden from errors.Is. errors.As still finds the
// WaitError, so [client.NotApplied] and similar functions work.
type interruptedError struct{ wait *client.WaitError }

func (e *interruptedError) Error() string { return e.wait.Error() }

func (e *interruptedError) Unwrap() error {
	if errors.Is(e.wait, context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return context.Canceled
}

// As makes errors.As find the WaitError.
func (e *interruptedError) As(target any) bool {
	w, ok := target.(**client.WaitError)
	if ok {
		*w = e.wait
	}
	return ok
}
