package nodejson

import "github.com/coxswain-io/coxswain/client"

// Session is the JSON form of an entry in the session list.
type Session struct {
	ID         string `json:"id"`
	Name       string `json:"name"`
	Server     uint64 `json:"server"`
	Attached   bool   `json:"attached"`
	TimeoutMS  int64  `json:"timeout_ms"`
	LeftMS     int64  `json:"left_ms,omitempty"`
	Ephemerals int64  `json:"ephemerals"`
	Writes     uint64 `json:"writes"`
	User       string `json:"user,omitempty"`
	Namespace  string `json:"namespace,omitempty"`
}

// NewSession converts e to its JSON form.
func NewSession(e client.SessionEntry) *Session {
	return &Session{
		ID: e.ID.String(), Name: e.Name, Server: e.Server, Attached: e.Attached, TimeoutMS: e.Timeout.Milliseconds(),
		LeftMS: e.Left.Milliseconds(), Ephemerals: e.Ephemerals, Writes: e.Writes, User: e.User, Namespace: e.Namespace,
	}
}
