package measure

import (
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// Operation is a request whose answer is ready. It has no data and no secrets.
type Operation struct {
	Kind    wire.Kind
	Path    string // of its first node; empty: none
	Code    wire.Code
	Session session.ID
	Client  string // address
	Trace   wire.Trace

	User, Namespace string // empty if there is none

	Ended time.Time
	Took  time.Duration // since the request arrived
	// The parts of Took for a write, see the picture of the package; 0 for others.
	Queue, Commit, Apply time.Duration
}
