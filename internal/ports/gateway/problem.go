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
	"github.com/coxswain-io/coxswain/internal/clientside/valueschema"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

// outcomeUnknown marks a failed request that may have taken effect, or still may.
const outcomeUnknown = "unknown"

// writeProblem sends p as the response.
func writeProblem(w http.ResponseWriter, r *http.Request, p *problem.Problem) {
	p.Titled()
	h := w.Header()
	if p.Disconnect {
		closeAfterResponse(w, r)
	}
	if p.Transient() && isEventSource(r) {
		askToReconnect(w, r, p)
		return
	}
	if p.Allow != "" {
		h.Set("Allow", p.Allow)
	}
	if p.RetryAfter > 0 {
		h.Set("Retry-After", strconv.Itoa(p.RetryAfter))
	}
	if p.Status == http.StatusUnauthorized {
		h.Add("WWW-Authenticate", `Basic realm="coxswain", charset="UTF-8"`)
		h.Add("WWW-Authenticate", `Bearer realm="coxswain"`)
	}
	write(w, r, p.Status, mediaProblem, encodeJSON(p))
}

// recipeProblems maps the errors of package recipes to responses.
var recipeProblems = map[error]problem.Problem{
	recipes.ErrNoVersion:     {Status: http.StatusNotFound, Code: "NoVersion"},
	recipes.ErrInvalid:       {Status: http.StatusConflict, Code: "NotJSON"},
	recipes.ErrNotRegistered: {Status: http.StatusNotFound, Code: "NotRegistered"},
	recipes.ErrRegistered:    {Status: http.StatusConflict, Code: "Registered", Detail: "; wait until that session ends, or use ?replace=true"},
}

// problem returns the response for an error.
func (r *request) problem(err error) *problem.Problem {
	p := r.classify(err)
	if p.Code == wire.CodeSessionExpired.Name() && r.caller.Session.IsZero() {
		p = lostContact()
	}
	p.Outcome = cmp.Or(p.Outcome, outcome(err))
	return p
}

// lostContact returns the response to a request that failed because the gateway's pooled session
// has expired.
func lostContact() *problem.Problem {
	return problem.Of(wire.CodeNoQuorum, "this server lost contact with the cluster; retry")
}

func sessionExpired() *problem.Problem {
	return problem.Of(wire.CodeSessionExpired, "the session has ended or belongs to another user; open one with POST /v1/sessions")
}

func (r *request) classify(err error) *problem.Problem {
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		return p
	}
	if errors.Is(err, errCompleted) {
		return &problem.Problem{Status: http.StatusConflict, Code: "AlreadyCompleted", Detail: errCompleted.Error()}
	}
	if e, ok := errors.AsType[*recipes.Error](err); ok {
		if _, differs := errors.AsType[*recipes.PermitsError](err); differs {
			return &problem.Problem{Status: http.StatusConflict, Code: "Permits", Path: e.Path, Detail: err.Error()}
		}
		if _, rejected := errors.AsType[*valueschema.Error](err); rejected {
			p := &problem.Problem{Status: http.StatusUnprocessableEntity, Code: "Invalid", Path: e.Path, Detail: err.Error()}
			if e.Op == "get" { // the stored value is at fault, not the request
				p.Status = http.StatusConflict
			}
			return p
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
		return problem.Of(e.Code, e.Detail)
	}
	if errors.Is(err, client.ErrAuthFailed) {
		return problem.Of(wire.CodeAuthFailed, err.Error())
	}
	if r.gateway.closing.Err() != nil {
		return stopping(err)
	}
	if r.moved(err) {
		p := &problem.Problem{Status: http.StatusConflict, Code: wire.CodeSessionMoved.Name(), Outcome: outcome(err),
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
		return problem.Of(wire.CodeNoQuorum, "timed out waiting for the cluster")
	}
	if code, ok := errors.AsType[client.Code](err); ok { // a recipe detected the error itself
		return problem.Of(code, err.Error())
	}
	return &problem.Problem{Status: http.StatusInternalServerError, Code: wire.CodeRuntimeInconsistency.Name(), Detail: err.Error()}
}

// moved reports whether the request failed because another server has taken its session.
func (r *request) moved(err error) bool {
	return errors.Is(err, wire.CodeSessionMoved) || r.client != nil && errors.Is(r.client.Err(), wire.CodeSessionMoved)
}

// stopping returns the response to a request that failed because the server is shutting down.
func stopping(err error) *problem.Problem {
	p := problem.Of(wire.CodeDraining, "this server is stopping; try another server")
	p.Outcome = outcome(err)
	return p
}

// watchOps lists the client calls for which [client.ErrTooMany] always means that a watch limit was
// reached.
var watchOps = []string{"add watch", "get", "exists", "children"}

// rejected returns the response to a request that the service rejected.
func (r *request) rejected(e *client.Error) *problem.Problem {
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
	p := problem.Of(e.Code, detail)
	if e.Code == wire.CodeTooMany && slices.Contains(watchOps, e.Op) {
		p = problem.Limit(e.Code, detail)
	}
	p.Path, p.Outcome = e.Path, outcome(e)
	if e.Reason == client.ReasonReadOnly {
		p.Reason = "read-only"
		// Make the client reconnect: the host name that it uses may now resolve to the writable
		// cluster.
		p.Disconnect = e.Code != wire.CodeThrottled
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
func unanswered(e *client.WaitError) *problem.Problem {
	p := problem.Of(wire.CodeNoQuorum, "timed out waiting for the cluster; nothing was changed")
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
