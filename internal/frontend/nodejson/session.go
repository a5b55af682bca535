package nodejson

import "github.com/coxswain-io/coxswain/client"

// Session is the JSON form of an entry in the session list.
type Session struct {
	ID         string `json:"id"`                  // the session's ID
	Name       string `json:"name"`                // the name that its client gave
	Server     uint64 `json:"server"`              // the ID of its current or last server
	Attached   bool   `json:"attached"`            // true if it has a connection
	TimeoutMS  int64  `json:"timeout_ms"`          // its timeout
	LeftMS     int64  `json:"left_ms,omitempty"`   // the time until it expires, if it has no connection
	Ephemerals int64  `json:"ephemerals"`          // the number of its ephemeral nodes
	Writes     uint64 `json:"writes"`              // the number of its writes
	User       string `json:"user,omitempty"`      // its user; absent if anonymous
	Namespace  string `json:"namespace,omitempty"` // the namespace that it is charged to
}

// NewSession converts e to its JSON form.
func NewSession(e client.SessionEntry) *Session {
	return &Session{
		ID: e.ID.String(), Name: e.Name, Server: e.Server, Attached: e.Attached, TimeoutMS: e.Timeout.Milliseconds(),
		LeftMS: e.Left.Milliseconds(), Ephemerals: e.Ephemerals, Writes: e.Writes, User: e.User, Namespace: e.Namespace,
	}
}
