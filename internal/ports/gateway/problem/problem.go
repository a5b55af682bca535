package problem

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/wire"
)

// A Problem is an RFC 9457 problem document. A handler returns one as an error to send it as the
// response.
type Problem struct {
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

	Allow      string `json:"-"` // value of the Allow header
	RetryAfter int    `json:"-"` // seconds
	Disconnect bool   `json:"-"` // close the connection after the response
}

func (p *Problem) Error() string { return p.Detail }

// Is reports whether p is a 429 response whose error code is target.
func (p *Problem) Is(target error) bool {
	code, ok := target.(client.Code)
	return ok && p.Status == http.StatusTooManyRequests && code.Name() == p.Code
}

// Titled sets the fields that derive from p's status, and returns p.
func (p *Problem) Titled() *Problem {
	p.Type, p.Title = "about:blank", http.StatusText(p.Status)
	return p
}

// Transient reports whether the same request may succeed later.
func (p *Problem) Transient() bool {
	return p.Status == http.StatusTooManyRequests || p.Status == http.StatusServiceUnavailable || p.Status == http.StatusGatewayTimeout
}

// BadRequest returns a 400 problem for a malformed request.
func BadRequest(format string, args ...any) *Problem {
	return &Problem{Status: http.StatusBadRequest, Code: client.Code(wire.CodeBadArguments).Name(), Detail: fmt.Sprintf(format, args...)}
}

// Of returns the problem for a service error code.
func Of(code client.Code, detail string) *Problem {
	p := &Problem{Status: Statuses[code], Code: code.Name(), Detail: detail}
	p.Status = cmp.Or(p.Status, http.StatusInternalServerError)
	if code.Retryable() {
		p.RetryAfter = 1
	}
	return p
}

// Limit returns a 429 problem for a request that may succeed once usage drops.
func Limit(code client.Code, detail string) *Problem {
	return &Problem{Status: http.StatusTooManyRequests, Code: code.Name(), Detail: detail, RetryAfter: 1}
}

// Statuses maps service error codes to HTTP statuses. Any other code maps to 500.
var Statuses = map[client.Code]int{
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
