package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

// A problem is an RFC 9457 problem document. A handler returns one as an error to send it as the
// response.
type problem struct {
	Type   string `json:"type"`             // always `about:blank`
	Title  string `json:"title"`            // the text of the HTTP status
	Status int    `json:"status"`           // the HTTP status
	Detail string `json:"detail"`           // a description for people
	Code   string `json:"code"`             // a stable error code, such as `NoNode`
	Reason string `json:"reason,omitempty"` // `read-only` if the subtree is a standby or has moved
	Path   string `json:"path,omitempty"`   // the node that caused the error
	Branch string `json:"branch,omitempty"` // the transaction's branch that failed: if, then or else
	// Operation is the zero-based index of the failed operation in Branch.
	Operation *int   `json:"operation,omitempty"`
	Outcome   string `json:"outcome,omitempty"` // `unknown` if the change may have been applied, or may still be

	allow      string // value of the Allow header
	retryAfter int    // seconds
	disconnect bool   // close the connection after the response
}

// outcomeUnknown marks a failed request that may have taken effect, or still may.
const outcomeUnknown = "unknown"

func (p *problem) Error() string { return p.Detail }

// Is reports whether p is a 429 response whose error code is target.
func (p *problem) Is(target error) bool {
	code, ok := target.(client.Code)
	return ok && p.Status == http.StatusTooManyRequests && code.Name() == p.Code
}

// titled sets the fields that derive from p's status, and returns p.
func (p *problem) titled() *problem {
	p.Type, p.Title = "about:blank", http.StatusText(p.Status)
	return p
}

// write sends p as the response.
func (p *problem) write(w http.ResponseWriter, r *http.Request) {
	p.titled()
	h := w.Header()
	if p.disconnect {
		closeAfterResponse(w, r)
	}
	if p.transient() && isEventSource(r) {
		askToReconnect(w, r, p)
		return
	}
	if p.allow != "" {
		h.Set("Allow", p.allow)
	}
	if p.retryAfter > 0 {
		h.Set("Retry-After", strconv.Itoa(p.retryAfter))
	}
	if p.Status == http.StatusUnauthorized {
		h.Add("WWW-Authenticate", `Basic realm="coxswain", charset="UTF-8"`)
		h.Add("WWW-Authenticate", `Bearer realm="coxswain"`)
	}
	write(w, r, p.Status, mediaProblem, encodeJSON(p))
}

// transient reports whether the same request may succeed later.
func (p *problem) transient() bool {
	return p.Status == http.StatusTooManyRequests || p.Status == http.StatusServiceUnavailable || p.Status == http.StatusGatewayTimeout
}

// badRequest returns a 400 problem for a malformed request.
func badRequest(format string, args ...any) *problem {
	return &problem{Status: http.StatusBadRequest, Code: client.Code(wire.CodeBadArguments).Name(), Detail: fmt.Sprintf(format, args...)}
}

// statuses maps service error codes to HTTP statuses. Any other code maps to 500.
var statuses = map[client.Code]int{
	wire.CodeMarshalling: http.StatusBadRequest, wire.CodeBadArguments: http.StatusBadRequest, wire.CodeInvalidACL: http.StatusBadRequest,
	wire.CodeTooMany: http.StatusBadRequest, wire.CodeUnimplemented: http.StatusNotImplemented,
	wire.CodeAuthFailed: http.StatusUnauthorized, wire.CodeNoAuth: http.StatusForbidden,
	wire.CodeNoNode: http.StatusNotFound, wire.CodeNoSession: http.StatusNotFound,
	wire.CodeNodeExists: http.StatusConflict, wire.CodeNotEmpty: http.StatusConflict, wire.CodeNoChildrenForEphemerals: http.StatusConflict,
	wire.CodeNotNumber: http.StatusConflict, wire.CodeOverflow: http.StatusConflict,
	wire.CodeAlreadyApplied: http.StatusConflict, wire.CodeKeyReused: http.StatusUnprocessableEntity,
	wire.CodeSessionExpired: http.StatusGone, wire.CodeCompacted: http.StatusGone, wire.CodeForgotten: http.StatusGone,
	wire.CodeBadVersion: http.StatusPreconditionFailed, wire.CodeMismatch: http.StatusPreconditionFailed,
	wire.CodeTooLarge: http.StatusRequestEntityTooLarge, wire.CodeThrottled: http.StatusTooManyRequests, wire.CodeBusy: http.StatusTooManyRequests,
	wire.CodeNoQuorum: http.StatusServiceUnavailable, wire.CodeNotReached: http.StatusServiceUnavailable, wire.CodeDraining: http.StatusServiceUnavailable,
	wire.CodeNoSpace: http.StatusInsufficientStorage, wire.CodeQuotaExceeded: http.StatusInsufficientStorage,
}

// recipeProblems maps the errors of package recipes to responses.
var recipeProblems = map[error]problem{
	recipes.ErrNoVersion:     {Status: http.StatusNotFound, Code: "NoVersion"},
	recipes.ErrInvalid:       {Status: http.StatusConflict, Code: "NotJSON"},
	recipes.ErrNotRegistered: {Status: http.StatusNotFound, Code: "NotRegistered"},
	recipes.ErrRegistered:    {Status: http.StatusConflict, Code: "Registered", Detail: "; wait until that session ends, or use ?replace=true"},
}

// problem returns the response for an error.
func (r *request) problem(err error) *problem {
	p := r.classify(err)
	if p.Code == wire.CodeSessionExpired.Name() && r.caller.session.IsZero() {
		p = lostContact()
	}
	p.Outcome = cmp.Or(p.Outcome, outcome(err))
	return p
}

// lostContact returns the response to a request that failed because the gateway's pooled session
// has expired.
func lostContact() *problem {
	return problemOf(wire.CodeNoQuorum, "this server lost contact with the cluster; retry")
}

func sessionExpired() *problem {
	return problemOf(wire.CodeSessionExpired, "the session has ended or belongs to another user; open one with POST /v1/sessions")
}

func (r *request) classify(err error) *problem {
	if p, ok := errors.AsType[*problem](err); ok {
		return p
	}
	if errors.Is(err, errCompleted) {
		return &problem{Status: http.StatusConflict, Code: "AlreadyCompleted", Detail: errCompleted.Error()}
	}
	if e, ok := errors.AsType[*recipes.Error](err); ok {
		if _, differs := errors.AsType[*recipes.PermitsError](err); differs {
			return &problem{Status: http.StatusConflict, Code: "Permits", Path: e.Path, Detail: err.Error()}
		}
		for target, p := range recipeProblems {
			if errors.Is(err, target) {
				p.Path, p.Detail = e.Path, err.Error()+p.Detail
				return &p
			}
		}
	}
	if wait, ok := errors.AsType[*client.WaitError](err); ok && outcome(wait) != "" {
		// Handle this case first, because the error may wrap errors from connection attempts, which
		// the checks below would match.
		return unanswered(wait)
	}
	if e, ok := errors.AsType[*client.Error](err); ok && !errors.Is(err, client.ErrClosed) {
		return r.rejected(e)
	}
	if e, ok := errors.AsType[*wire.Refusal](err); ok {
		return problemOf(e.Code, e.Detail)
	}
	if errors.Is(err, client.ErrAuthFailed) {
		return problemOf(wire.CodeAuthFailed, err.Error())
	}
	if r.gateway.closing.Err() != nil {
		return stopping(err)
	}
	if r.moved(err) {
		p := &problem{Status: http.StatusConflict, Code: wire.CodeSessionMoved.Name(), Outcome: outcome(err),
			Detail: "the session is busy on other servers and nothing was changed; send its requests to one server"}
		if p.Outcome != "" {
			p.Detail = "the session moved to another server during the write, which may have been applied; " + retryAdvice
		}
		return p
	}
	if errors.Is(err, client.ErrSessionExpired) {
		return sessionExpired()
	}
	if errors.Is(err, client.ErrClosed) {
		return stopping(err)
	}
	if wait, ok := errors.AsType[*client.WaitError](err); ok {
		return unanswered(wait)
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return problemOf(wire.CodeNoQuorum, "timed out waiting for the cluster")
	}
	if code, ok := errors.AsType[client.Code](err); ok { // a recipe detected the error itself
		return problemOf(code, err.Error())
	}
	return &problem{Status: http.StatusInternalServerError, Code: wire.CodeRuntimeInconsistency.Name(), Detail: err.Error()}
}

// moved reports whether the request failed because another server has taken its session.
func (r *request) moved(err error) bool {
	return errors.Is(err, wire.CodeSessionMoved) || r.client != nil && errors.Is(r.client.Err(), wire.CodeSessionMoved)
}

// stopping returns the response to a request that failed because the server is shutting down.
func stopping(err error) *problem {
	p := problemOf(wire.CodeDraining, "this server is stopping; try another server")
	p.Outcome = outcome(err)
	return p
}

// problemOf returns the problem for a service error code.
func problemOf(code client.Code, detail string) *problem {
	p := &problem{Status: statuses[code], Code: code.Name(), Detail: detail}
	p.Status = cmp.Or(p.Status, http.StatusInternalServerError)
	if code.Retryable() {
		p.retryAfter = 1
	}
	return p
}

// limitProblem returns a 429 problem for a request that may succeed once usage drops.
func limitProblem(code client.Code, detail string) *problem {
	return &problem{Status: http.StatusTooManyRequests, Code: code.Name(), Detail: detail, retryAfter: 1}
}

// watchOps lists the client calls for which [client.ErrTooMany] always means that a watch limit was
// reached.
var watchOps = []string{"add watch", "get", "exists", "children"}

// rejected returns the response to a request that the service rejected.
func (r *request) rejected(e *client.Error) *problem {
	detail := e.Code.Error() + ": " + cmp.Or(e.Path, e.Op)
	switch {
	case e.Code == wire.CodeBadVersion:
		detail += fmt.Sprintf(" has version %d, expected %d", e.Actual, e.Expected)
	case e.Code == wire.CodeNoNode && r.creates != "" && r.creates != e.Path && nodepath.Within(r.creates, e.Path):
		detail += fmt.Sprintf(", the parent of %s: ?parents=true creates it, too", r.creates)
	case e.Detail != "":
		detail += " (" + e.Detail + ")"
	case e.Code == wire.CodeNoSpace && e.Path == "":
		detail = "no space: a server is low on disk space or memory; deletes still work"
	}
	p := problemOf(e.Code, detail)
	if e.Code == wire.CodeTooMany && slices.Contains(watchOps, e.Op) {
		p = limitProblem(e.Code, detail)
	}
	p.Path, p.Outcome = e.Path, outcome(e)
	if e.Reason == client.ReasonReadOnly {
		p.Reason = "read-only"
		// Make the client reconnect: the host name that it uses may now resolve to the writable
		// cluster.
		p.disconnect = e.Code != wire.CodeThrottled
	}
	if r.parted && e.Branch != "" {
		p.Branch, p.Operation = string(e.Branch), &e.Index
	}
	if r.precondition != nil && errors.Is(e, r.precondition) {
		p.Status = http.StatusPreconditionFailed
	}
	return p
}

// unanswered returns the response to a request that timed out waiting for the cluster.
func unanswered(e *client.WaitError) *problem {
	p := problemOf(wire.CodeNoQuorum, "timed out waiting for the cluster; nothing was changed")
	if e.Last != nil {
		p.Detail += ": " + e.Last.Error()
	}
	if !client.NotApplied(e) && outcome(e) != "" {
		p.Status, p.Outcome = http.StatusGatewayTimeout, outcome(e)
		p.Detail = "timed out waiting for the cluster: the change may still be applied; " + retryAdvice
	}
	return p
}

// outcome returns "unknown" if the change that failed with err may have been applied or may still
// be, and "" otherwise.
func outcome(err error) string {
	if wait, ok := errors.AsType[*client.WaitError](err); ok && !client.NotApplied(wait) || client.Unknown(err) {
		return outcomeUnknown
	}
	return ""
}

// retryAdvice is added to errors whose outcome is unknown. It does not suggest checking with a
// read, because the write may still be applied after that read.
const retryAdvice = "a retry is safe only if both attempts have the same " + keyHeader + " or version guard"
