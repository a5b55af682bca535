package deadlock

import (
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// An owner is a session or an etcd lease.
type owner struct {
	session client.SessionID
	lease   string
}

func ownerOf(c recipes.Claim) owner { return owner{c.Session.ID, c.Lease} }

func permitsOf(c recipes.Claim) int { return max(c.Permits, 1) }

// A resource is a lock, semaphore or election.
type resource struct {
	holders  []recipes.Claim
	election bool
}

// A wait is a request for a lock, a leadership or permits. It cannot be granted while the holders
// of the resource together have more permits than the number in spare. For a lock, each holder
// counts as one permit and spare is 0.
type wait struct {
	recipes.Claim
	on    *resource
	spare int
}

// waitsIn returns the waits that may be part of a deadlock.
func waitsIn(all []recipes.Explanation) []wait {
	ahead := queues{}
	held := map[string]*resource{} // keyed by the path of a holder's node
	resources := make([]*resource, len(all))
	for i, e := range all {
		resources[i] = &resource{e.Holders(), e.Purpose == recipes.PurposeElection}
		for _, c := range e.Claims {
			if c.Holds {
				held[c.Path] = resources[i]
			} else {
				ahead[c.Path] = c.WaitsFor
			}
		}
	}
	var waits, candidates []wait
	for i, e := range all {
		if e.Purpose == recipes.PurposeSemaphore {
			waits = append(waits, permitWaits(e, resources[i])...)
			continue
		}
		for _, c := range e.Waiters() {
			// Find the resource through the head of c's queue. It may differ from e's own, because
			// nested etcd locks share one queue.
			switch on := held[ahead.first(c.Path)]; {
			case on == nil: // nobody holds the lock; c is waiting for a lock delay to end
			case !on.election:
				waits = append(waits, wait{Claim: c, on: on})
			case c.Lease == "":
				// Keys with an etcd lease are left out, because service registrations look like
				// candidates but do not wait.
				candidates = append(candidates, wait{Claim: c, on: on})
			}
		}
	}
	// Put the candidates last, so that the reported cycles go through locks rather than elections
	// where possible.
	return prune(append(waits, candidates...))
}

func permitWaits(e recipes.Explanation, on *resource) (waits []wait) {
	taken := 0
	for _, h := range on.holders {
		taken += permitsOf(h)
	}
	spare := max(taken, e.Permits) - 1
	for _, c := range e.Waiters() {
		// Waiters are served in order, so spare only decreases: a request for many permits also
		// blocks the waiters behind it.
		if e.Permits > 0 {
			spare = min(spare, e.Permits-permitsOf(c))
		}
		waits = append(waits, wait{c, on, max(spare, 0)})
	}
	return waits
}

// queues maps each waiter's node to one that is ahead of it.
type queues map[string]string

// first returns the node at the head of a waiter's queue.
func (q queues) first(path string) string {
	next, waits := q[path]
	if !waits {
		return path
	}
	// Remove the entry during the recursion, so that it ends even if the entries form a loop. They
	// can, because they were read at different times.
	delete(q, path)
	q[path] = q.first(next)
	return q[path]
}

// prune returns the waits that are on a cycle or lead to one. It repeatedly removes the holders
// whose owners are not waiting for anything, because those can release what they hold, and then the
// waits that such a release would end.
func prune(waits []wait) []wait {
	for {
		waiting := map[owner]bool{}
		for _, w := range waits {
			waiting[ownerOf(w.Claim)] = ownerOf(w.Claim) != owner{}
		}
		kept := map[*resource]int{}           // permits that waiting owners hold
		oldestLock := map[owner]client.Zxid{} // czxid of each owner's oldest held lock that has waiters
		for r := range resourcesOf(waits) {
			r.holders = slices.DeleteFunc(r.holders, func(h recipes.Claim) bool { return !waiting[ownerOf(h)] })
			for _, h := range r.holders {
				kept[r] += permitsOf(h)
				if oldest, found := oldestLock[ownerOf(h)]; !r.election && (!found || h.Stat.Czxid < oldest) {
					oldestLock[ownerOf(h)] = h.Stat.Czxid
				}
			}
		}
		before := len(waits)
		waits = slices.DeleteFunc(waits, func(w wait) bool {
			oldest, found := oldestLock[ownerOf(w.Claim)]
			standby := w.on.election && (!found || w.Stat.Czxid < oldest)
			return standby || kept[w.on] <= w.spare
		})
		if len(waits) == before {
			return waits
		}
	}
}

func resourcesOf(waits []wait) map[*resource]bool {
	resources := map[*resource]bool{}
	for _, w := range waits {
		resources[w.on] = true
	}
	return resources
}

// cycles returns cycles among pruned waits, with one wait per owner and resource.
func cycles(waits []wait) [][]recipes.Claim {
	type edge struct {
		from owner
		to   *resource
	}
	var claims []recipes.Claim
	seen := map[edge]bool{}
	forLock := map[string]bool{}
	for _, w := range waits {
		e := edge{ownerOf(w.Claim), w.on}
		if seen[e] {
			continue
		}
		seen[e] = true
		forLock[w.Path] = !w.on.election
		// Prefer a holder with another owner, so that if two readers both try to upgrade, the cycle
		// names both.
		other := slices.IndexFunc(w.on.holders, func(h recipes.Claim) bool { return ownerOf(h) != e.from })
		holder := w.on.holders[max(other, 0)]
		w.WaitsFor = holder.Path
		claims = append(claims, holder, w.Claim)
	}
	found := recipes.Circles(recipes.Explanation{Purpose: recipes.PurposeLock, Claims: claims})
	return slices.DeleteFunc(found, func(cycle []recipes.Claim) bool {
		return !slices.ContainsFunc(cycle, func(c recipes.Claim) bool { return forLock[c.Path] })
	})
}
