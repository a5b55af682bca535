package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/coxswain-io/coxswain/client/internal/conn"
	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A Code identifies why the service rejected a request. See [Error].
type Code = wire.Code

// Reason distinguishes failures that share a [Code].
type Reason = znode.Reason

// The reasons of an [Error].
const (
	ReasonNone        = znode.ReasonNone
	ReasonReadOnly    = znode.ReasonReadOnly    // the subtree is a standby, or has moved to another cluster
	ReasonDataDiffers = znode.ReasonDataDiffers // [ErrMismatch]: the data is not as expected
	ReasonNoUser      = znode.ReasonNoUser      // [ErrNoNode]: the user does not exist
)

// Errors for use with errors.Is. Service errors are codes; [Error] carries the path and other
// details.
var (
	ErrNoNode                  error = wire.CodeNoNode
	ErrNodeExists              error = wire.CodeNodeExists
	ErrNoAuth                  error = wire.CodeNoAuth // permission denied
	ErrBadVersion              error = wire.CodeBadVersion
	ErrNotEmpty                error = wire.CodeNotEmpty
	ErrNoChildrenForEphemerals error = wire.CodeNoChildrenForEphemerals
	ErrBadArguments            error = wire.CodeBadArguments
	ErrInvalidACL              error = wire.CodeInvalidACL
	ErrUnimplemented           error = wire.CodeUnimplemented
	ErrQuotaExceeded           error = wire.CodeQuotaExceeded
	ErrThrottled               error = wire.CodeThrottled
	ErrTooLarge                error = wire.CodeTooLarge
	ErrTooMany                 error = wire.CodeTooMany
	ErrNoSpace                 error = wire.CodeNoSpace
	ErrNoQuorum                error = wire.CodeNoQuorum
	ErrMismatch                error = wire.CodeMismatch
	ErrNotReached              error = wire.CodeNotReached
	ErrNotNumber               error = wire.CodeNotNumber
	ErrOverflow                error = wire.CodeOverflow
	ErrCompacted               error = wire.CodeCompacted
	ErrNoSession               error = wire.CodeNoSession
	ErrForgotten               error = wire.CodeForgotten
	ErrSessionExpired          error = wire.CodeSessionExpired

	// ErrAuthFailed terminates a client whose credentials are rejected, or missing when the cluster
	// requires login. An expired client certificate terminates the client only once the session has
	// expired too, and never if Config.Renew is set. Until then the client keeps trying to
	// reconnect. A [WaitError] matches ErrAuthFailed once servers have rejected the certificate for
	// 30 seconds, or for the session timeout if that is longer.
	ErrAuthFailed error = wire.CodeAuthFailed

	// ErrKeyReused rejects a write whose idempotency key was used for a different request.
	ErrKeyReused error = wire.CodeKeyReused

	// ErrUnreached is the cause of a [WaitError] when no server was reachable within
	// [Config].RetryFor. The call has not been and will not be applied.
	ErrUnreached = errors.New("no server reached in time")

	// ErrClosed means that the caller closed the client or watch.
	ErrClosed = errors.New("client closed")
)

// An Error reports that a request was rejected, locally or by the service, or that its session
// ended.
type Error struct {
	Code     Code
	Reason   Reason // distinguishes failures that share a code
	Op       string // operation, such as "create" or "get"
	Path     string // offending node; for a create with NoNode, the missing parent
	Index    int    // zero-based operation index within a multi or Branch
	Branch   Branch // transaction branch
	Actual   int64  // node's version, for BadVersion
	Expected int64  // requested version, for BadVersion
	Detail   string // optional description of the violated rule or limit and its remedy

	asked   string // path in the request
	about   string // subject of the error if it is not a path, such as a session
	multi   bool
	expects bool     // Expected is known
	unknown bool     // the request was a write and may have been applied
	closed  bool     // the session ended because its user closed the client
	ended   bool     // the session ended, for the reason in Code
	write   *WriteID // set only if unknown; a pointer, so that fmt never prints its secret
}

// Error returns a one-line message, such as "no node: /x" or "then: operation 1: not empty: /x".
func (e *Error) Error() string {
	var b strings.Builder
	switch {
	case e.Branch == BranchIf:
		fmt.Fprintf(&b, "condition %d: ", e.Index)
	case e.Branch != "":
		fmt.Fprintf(&b, "%s: operation %d: ", e.Branch, e.Index)
	case e.multi:
		fmt.Fprintf(&b, "operation %d: ", e.Index)
	}
	if e.closed {
		b.WriteString(ErrClosed.Error())
	} else {
		b.WriteString(e.Code.Error())
	}
	b.WriteString(": ")
	switch {
	case e.Code == wire.CodeBadVersion && e.expects:
		fmt.Fprintf(&b, "%s has version %d, expected %d", e.Path, e.Actual, e.Expected)
	case e.Code == wire.CodeNoNode && e.Op == "create" && e.Path != e.asked:
		fmt.Fprintf(&b, "%s (parent of %s; use the option Parents to create it)", e.Path, e.asked)
	default:
		b.WriteString(e.subject())
		if e.Detail != "" {
			b.WriteString(" (" + e.Detail + ")")
		}
	}
	return b.String()
}

// subject returns what the error message refers to: the path or, failing that, e.about or the
// operation.
func (e *Error) subject() string {
	switch {
	case (e.Code == wire.CodeSessionExpired || e.ended) && e.Path != "":
		return e.Op + " " + e.Path
	case e.Path != "":
		return e.Path
	case e.about != "":
		return e.about
	default:
		return e.Op
	}
}

// Is reports whether target matches e's code, as in errors.Is(err, ErrNoNode). An [ErrAuthFailed]
// that terminated the session also matches [ErrSessionExpired].
func (e *Error) Is(target error) bool {
	return target == error(e.Code) || e.closed && target == ErrClosed || e.ended && target == ErrSessionExpired
}

// A WaitError reports that a call stopped waiting for a response, because of its context or
// [ErrUnreached].
type WaitError struct {
	Op    string
	Path  string
	Cause error // context's cause, or ErrUnreached
	State State // session state at the time
	Last  error // latest connection error; nil while connected

	ctx     error    // the context's Err; nil if the caller's context is not done
	queued  bool     // the write or registration may have taken effect, or may still do so
	unknown bool     // the write was sent and its session has since ended
	overdue bool     // the client's certificate has expired, and its renewal is overdue
	write   *WriteID // nil unless the write has a sequence number; a pointer, so fmt hides its secret
}

// gaveUp returns the error for a call that stopped waiting because ctx is done.
func gaveUp(ctx context.Context, op, path string) *WaitError {
	e := &WaitError{Op: op, Path: path, Cause: context.Cause(ctx), ctx: ctx.Err()}
	if e.Cause == ErrUnreached {
		e.ctx = nil // the caller's context is not done
	}
	return e
}

// Error returns a one-line message with the session state, the last connection error and whether a
// write may still be applied.
func (e *WaitError) Error() string {
	text := strings.TrimSuffix(e.Op+" "+e.Path, " ") + ": " + e.Cause.Error()
	if e.queued && e.Op != "close" {
		text += ", but the write may still be applied"
	}
	if e.State == Connected && errors.Is(e.Cause, ErrSuspect) {
		return text // an open connection does not prove that the session is alive
	}
	text += " (session " + e.State.String()
	if e.Last != nil {
		text += ": " + e.Last.Error()
	}
	return text + ")"
}

// Unwrap returns the context's error, Cause and Last. It omits two errors that could be mistaken
// for this call's result: a Cause that is another call's [Error], and Last while the session is
// being renewed, when Last includes the previous session's expiry. Both remain available in the
// fields. Unwrap also returns [ErrAuthFailed] if the client cannot reconnect because its
// certificate has expired and was not renewed in time.
func (e *WaitError) Unwrap() []error {
	var all []error
	if e.ctx != nil {
		all = append(all, e.ctx)
	}
	if _, answer := errors.AsType[*Error](e.Cause); e.Cause != nil && !answer {
		all = append(all, e.Cause)
	}
	if e.Last != nil && e.State != Renewing {
		all = append(all, e.Last)
	}
	if e.overdue && errors.Is(e.Last, conn.ErrCertificateExpired) {
		all = append(all, ErrAuthFailed)
	}
	return all
}

// Retryable reports whether a retry may succeed without applying a write twice. It is true for
// temporary resource shortages, abandoned reads, and abandoned writes that were never sent.
func Retryable(err error) bool {
	// Check for a WaitError first, because it may wrap another call's Error.
	if e, ok := errors.AsType[*WaitError](err); ok {
		return !e.queued
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code.Retryable() && !e.unknown
	}
	return false
}

// NotApplied reports whether the call that returned err had no effect and never will.
func NotApplied(err error) bool {
	// Check for a WaitError first, because it may wrap another call's Error.
	if e, ok := errors.AsType[*WaitError](err); ok {
		return !e.queued
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return !e.unknown
	}
	return errors.Is(err, ErrClosed)
}

// Unknown reports whether err is from a write that may have been applied, because it was sent but
// its session ended before the response. It reports false for a write that was canceled after it
// was sent, which may be applied too; [NotApplied] reports false for both. [WriteOf] and
// [Client.Outcome] can resolve either case, within the limits that Outcome describes.
func Unknown(err error) bool {
	if e, ok := errors.AsType[*WaitError](err); ok {
		return e.unknown
	}
	e, ok := errors.AsType[*Error](err)
	return ok && e.unknown
}

// sessionEnd returns the error for a call whose session ended before a reply arrived.
func sessionEnd(end *machine.End, op, path string) error {
	closed := end.State == machine.Closed
	if closed && !end.Unknown {
		return ErrClosed
	}
	err := &Error{
		Code: wire.CodeSessionExpired, Op: op, Path: path, Detail: end.Detail,
		asked: path, unknown: end.Unknown, closed: closed, write: writeID(&end.Write),
	}
	if end.Login {
		err.Code, err.ended = wire.CodeAuthFailed, true
	}
	if end.Unknown {
		err.Detail = "no response to the write; whether it was applied is unknown"
	}
	return err
}

// serviceError is a rejection from the service, not yet annotated with details of the request.
type serviceError struct {
	code    Code
	failure wire.Failure
}

func (e *serviceError) Error() string { return e.code.Error() }

// upgradeHint is the remedy for a request that the cluster does not support.
const upgradeHint = "upgrade the servers, and raise the feature level with coxswain members level"

// of converts e to an [Error] for the given operation, requested path and expected version.
func (e *serviceError) of(op, path string, guard znode.Guard) *Error {
	f := e.failure
	err := &Error{Code: e.code, Reason: f.Reason, Op: op, Path: f.Path, Index: f.Index, Actual: f.Actual, Detail: f.Detail, asked: path}
	err.Path = nodepath.Printable(cmp.Or(err.Path, path))
	err.Expected, err.expects = guard.Version()
	err.unknown = e.code == wire.CodeForgotten
	if f.Reason == ReasonDataDiffers {
		err.Detail = "its data differs from the expected data; read it again"
	}
	if e.code == wire.CodeUnimplemented {
		err.Detail = strings.TrimPrefix(err.Detail+"; "+upgradeHint, "; ")
	}
	return err
}

// invalid converts a client-side validation error to the form the service would return.
func invalid(op string, z *znode.Error) *Error {
	return &Error{Code: Code(z.Code), Op: op, Path: nodepath.Printable(z.Path), Index: z.Index, Detail: z.Detail, asked: z.Path}
}
