package recipes

import (
	"cmp"
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// Circles returns cycles in the wait-for graph of sessions. Each claim in a cycle waits for the
// next claim's session, and the last waits for the first. A cycle of length one is a session
// waiting for itself. In an etcd lock, the lease takes the place of the session.
//
// If each session runs a single task, a cycle is a deadlock until a waiter gives up. If a session
// runs concurrent tasks, ordinary contention forms cycles too; cox why therefore reports only those
// whose holders do not change. Pass the result of one [ExplainTree] call; mixing snapshots can
// produce cycles that never existed.
func Circles(all ...Explanation) [][]Claim {
	g := waitGraph{owner: map[string]claimant{}, out: map[claimant][]Claim{}, path: map[claimant]int{}}
	for _, e := range all {
		holders := e.Holders()
		for _, c := range e.Claims {
			id := claimant{c.Session.ID, c.Lease}
			// etcd service registrations look like candidates, but do not wait.
			if id == (claimant{}) || c.Lease != "" && e.Purpose == PurposeElection {
				continue
			}
			g.owner[c.Path] = id
			c.WaitsFor = e.blockedBy(c, holders)
			if c.WaitsFor != "" {
				g.out[id] = append(g.out[id], c)
			}
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(g.out), claimant.compare) {
		g.visit(id)
	}
	return g.circles
}

// A claimant is the session or etcd lease that owns a claim.
type claimant struct {
	session client.SessionID
	lease   string
}

func (a claimant) compare(b claimant) int {
	return cmp.Or(cmp.Compare(a.session, b.session), cmp.Compare(a.lease, b.lease))
}

// blockedBy returns the node that c is waiting for, or "". The first waiter of a semaphore counts
// as blocked by a holder only if that is the sole holder. With several holders, a release by any of
// them could unblock the waiter, so blockedBy returns "".
func (e Explanation) blockedBy(c Claim, holders []Claim) string {
	switch {
	case c.Holds:
		return ""
	case e.Purpose != PurposeSemaphore || nodepath.Parent(c.WaitsFor) == nodepath.Parent(c.Path):
		return c.WaitsFor
	case len(holders) == 1:
		return holders[0].Path
	}
	return ""
}

// A waitGraph holds the wait-for graph of sessions and the state of a depth-first search over it.
type waitGraph struct {
	owner   map[string]claimant
	out     map[claimant][]Claim
	path    map[claimant]int // 1-based position on the current search path; -1 once fully visited
	claims  []Claim          // edges of the current search path
	circles [][]Claim
}

// visit continues the search from session id. A claim that waits for a session on the current path
// completes a cycle.
func (g *waitGraph) visit(id claimant) {
	if g.path[id] != 0 {
		return
	}
	g.path[id] = len(g.claims) + 1
	for _, c := range g.out[id] {
		next, known := g.owner[c.WaitsFor]
		g.claims = append(g.claims, c)
		if at := g.path[next]; known && at > 0 {
			g.circles = append(g.circles, fromOldest(g.claims[at-1:]))
		} else if known {
			g.visit(next)
		}
		g.claims = g.claims[:len(g.claims)-1]
	}
	g.path[id] = -1
}

// fromOldest rotates a cycle so that the oldest claim comes first.
func fromOldest(circle []Claim) []Claim {
	first := 0
	for i := range circle {
		if cmp.Compare(circle[i].Stat.Czxid, circle[first].Stat.Czxid) < 0 {
			first = i
		}
	}
	return slices.Concat(circle[first:], circle[:first])
}
