package nodejson

import (
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

// An Explanation describes a node's purpose, holders and waiters.
type Explanation struct {
	Path    string  `json:"path"`
	Purpose string  `json:"purpose"`
	Zxid    string  `json:"zxid"`
	Stat    *Stat   `json:"stat,omitempty"`
	Claims  []Claim `json:"claims"`
	Permits int     `json:"permits,omitempty"`
	LeftMS  int64   `json:"left_ms,omitempty"`
	Warning string  `json:"warning,omitempty"`
}

// NewExplanation converts e to its JSON form.
func NewExplanation(e recipes.Explanation) Explanation {
	r := Explanation{
		Path: e.Path, Purpose: string(e.Purpose), Zxid: e.Zxid.String(), Claims: NewClaims(e.Claims), Permits: e.Permits,
		LeftMS: e.Left.Milliseconds(),
	}
	if e.IgnoredBy != "" {
		r.Warning = fmt.Sprintf("%s clients ignore the native nodes here by default and may hold the lock at the same time; %s",
			e.IgnoredBy, layout.MixAdvice(string(e.IgnoredBy)))
	}
	if e.Purpose != recipes.PurposeAbsent {
		r.Stat = NewStat(e.Stat)
	}
	return r
}

// A Claim is the node that represents a holder or a waiter.
type Claim struct {
	Path     string   `json:"path"`
	Holds    bool     `json:"holds"`
	Shared   bool     `json:"shared,omitempty"`
	Permits  int      `json:"permits,omitempty"`
	WaitsFor string   `json:"waits_for,omitempty"`
	Fence    uint64   `json:"fence"`
	SinceMS  int64    `json:"since_ms"`
	Session  *Session `json:"session,omitempty"`
	Ended    bool     `json:"ended,omitempty"`
	Hidden   bool     `json:"hidden,omitempty"` // only the session's ID is known
	Lease    string   `json:"lease,omitempty"`  // an etcd key has a lease instead of a session
	*Data
}

// NewClaims converts claims to their JSON form. The result is never nil.
func NewClaims(claims []recipes.Claim) []Claim {
	all := []Claim{}
	for _, c := range claims {
		r := Claim{
			Path: c.Path, Holds: c.Holds, Shared: c.Shared, Permits: c.Permits, WaitsFor: c.WaitsFor,
			Fence: uint64(c.Stat.Czxid), SinceMS: c.Stat.CtimeMS, Ended: c.Ended, Hidden: c.Hidden, Lease: c.Lease,
		}
		if c.Session.ID != client.SessionID(0) {
			r.Session = NewSession(c.Session)
		}
		if len(c.Data) > 0 {
			data := NewData(c.Data)
			r.Data = &data
		}
		all = append(all, r)
	}
	return all
}
