package measure

import (
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// Operation describes a completed request. It contains no node data and no secrets.
type Operation struct {
	Kind    wire.Kind
	Path    string // path of the request's first node, or empty
	Code    wire.Code
	Session session.ID
	Client  string // the client's address
	Trace   wire.Trace

	User, Namespace string // empty if there is none

	Ended time.Time
	Took  time.Duration // time from arrival until the response was ready
	// The stages of Took for a write, as in the package comment's diagram. They are 0 for other
	// requests.
	Queue, Commit, Apply time.Duration
}
