package nodejson

import (
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

// An Explanation describes a node's purpose, holders and waiters.
type Explanation struct {
	Path string `json:"path"` // the node's path
	// Purpose is how the node is used: `lock`, `election`, `semaphore`, `members`, `place` (one
	// contender's node), `ephemeral`, `lease`, `config`, `idle` (an empty container), `node`
	// (anything else) or `absent`; in a recursive listing also `unreadable`, or `truncated` if
	// there are too many members and leases to list.
	Purpose string  `json:"purpose"`
	Zxid    string  `json:"zxid"`              // the transaction that the explanation reflects
	Stat    *Stat   `json:"stat,omitempty"`    // the node's metadata, if it exists
	Claims  []Claim `json:"claims"`            // the holders, and then the waiters
	Permits int     `json:"permits,omitempty"` // a semaphore's total
	LeftMS  int64   `json:"left_ms,omitempty"` // the time left on a lease or lock-delay
	// Warning is set if clients of a ZooKeeper library may hold the lock at the same time as native
	// clients.
	Warning string `json:"warning,omitempty"`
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
	Path     string   `json:"path"`                // the holder's or waiter's node
	Holds    bool     `json:"holds"`               // true for a holder, false for a waiter
	Shared   bool     `json:"shared,omitempty"`    // true for a reader or a permit holder
	Permits  int      `json:"permits,omitempty"`   // its number of semaphore permits
	WaitsFor string   `json:"waits_for,omitempty"` // the node that a waiter waits for
	Fence    uint64   `json:"fence"`               // its fencing token
	SinceMS  int64    `json:"since_ms"`            // the time at which its node was created
	Session  *Session `json:"session,omitempty"`   // its session
	Ended    bool     `json:"ended,omitempty"`     // true if the session has just ended, so only its ID is known
	Hidden   bool     `json:"hidden,omitempty"`    // true if you may not see the session, so only its ID is known
	Lease    string   `json:"lease,omitempty"`     // the etcd lease that owns the node, in place of a session
	*Data             // for a label or a candidate's value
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
