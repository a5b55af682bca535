package inprocess

import "github.com/coxswain-io/coxswain/session"

// An Orphan is a service instance with a health check, whose session has lost its server.
type Orphan struct {
	Session session.ID
	Path    string
	Check   string // the check's specification, as JSON

	// Authorized reports whether the session's latest login could still write the instance.
	Authorized bool

	// Remote reports whether the session's server may be on another machine.
	Remote bool
}
