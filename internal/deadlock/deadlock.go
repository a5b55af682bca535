package deadlock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/internal/sleep"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// Stall exceeds most critical sections, and is short enough for a person to wait for. The
	// console applies it too, as stallMS in locks.js.
	Stall = 5 * time.Second

	// pollEvery is the least delay that a cycle adds to a report.
	pollEvery = 250 * time.Millisecond
)

// Suspects returns the cycles that are deadlocks unless they progress. Each claim's WaitsFor is a
// holder, which belongs to the next claim's session.
func Suspects(all []recipes.Explanation) [][]recipes.Claim {
	ahead := predecessors(all)
	owners := map[string]owner{}
	for _, e := range all {
		for _, c := range e.Claims {
			owners[c.Path] = owner{c.Session.ID, c.Lease}
		}
	}
	var direct []recipes.Explanation
	seen := map[wait]bool{}
	for _, e := range all {
		if e.Purpose == recipes.PurposeElection { // candidates wait for as long as the leader is well
			continue
		}
		claims := e.Holders()
		for _, c := range e.Waiters() {
			c.WaitsFor = ahead.first(c.Path)
			if w := (wait{owners[c.Path], c.WaitsFor}); !seen[w] {
				seen[w] = true
				claims = append(claims, c)
			}
		}
		e.Claims = claims
		direct = append(direct, e)
	}
	return recipes.Circles(direct...)
}

// An owner is a session or an etcd lease.
type owner struct {
	session client.SessionID
	lease   string
}

// A wait stands for all of an owner's claims that wait for one holder.
type wait struct {
	owner  owner
	holder string
}

// queues maps each waiter's node to one that is ahead of it.
type queues map[string]string

func predecessors(all []recipes.Explanation) queues {
	ahead := queues{}
	for _, e := range all {
		holders := e.Holders()
		for _, c := range e.Waiters() {
			ahead[c.Path] = c.WaitsFor
			if len(holders) == 1 && e.Purpose == recipes.PurposeSemaphore && nodepath.Parent(c.WaitsFor) != nodepath.Parent(c.Path) {
				ahead[c.Path] = holders[0].Path
			}
		}
	}
	return ahead
}

// first returns the node at the head of a waiter's queue. It is not a claim if the queue waits for
// a lock delay, or for any one of several permits.
func (q queues) first(path string) string {
	next, waits := q[path]
	if !waits {
		return path
	}
	delete(q, path) // separate snapshots of a queue could form a loop
	q[path] = q.first(next)
	return q[path]
}

// Confirm returns the suspects that make no progress for [Stall]. They must have been found in all.
// It returns as soon as none is left. timeout bounds each request.
func Confirm(
	ctx context.Context, c *client.Client, all []recipes.Explanation, suspects [][]recipes.Claim, timeout time.Duration,
) ([][]recipes.Claim, error) {
	written := map[string]client.Zxid{}
	for _, e := range all {
		for _, claim := range e.Claims {
			written[claim.Path] = claim.Stat.Mzxid
		}
	}
	began := time.Now()
	for watched := time.Duration(0); len(suspects) > 0 && watched < Stall; {
		if err := sleep.For(ctx, pollEvery); err != nil {
			return nil, err
		}
		watched = time.Since(began) // before the reads, which may be slow
		now, err := lastWrites(ctx, c, suspects, timeout)
		if err != nil {
			return nil, err
		}
		suspects = slices.DeleteFunc(suspects, func(cycle []recipes.Claim) bool {
			return slices.ContainsFunc(cycle, func(w recipes.Claim) bool {
				return now[w.Path] != written[w.Path] || now[w.WaitsFor] != written[w.WaitsFor]
			})
		})
	}
	return suspects, nil
}

// lastWrites returns the Mzxid of the cycles' waiters and holders, or 0 for those that are gone. A
// holder that downgrades its lock changes it too.
func lastWrites(ctx context.Context, c *client.Client, cycles [][]recipes.Claim, timeout time.Duration) (map[string]client.Zxid, error) {
	var paths []string
	for _, w := range slices.Concat(cycles...) {
		paths = append(paths, w.Path, w.WaitsFor)
	}
	slices.Sort(paths)
	written := map[string]client.Zxid{}
	for batch := range slices.Chunk(slices.Compact(paths), wire.ReadsMax) {
		reads := make([]client.ReadOp, len(batch))
		for i, path := range batch {
			reads[i] = client.ExistsOf(path)
		}
		request, cancel := context.WithTimeout(ctx, timeout)
		results, _, err := c.MultiRead(request, reads)
		cancel()
		if err != nil {
			return nil, err
		}
		for i, r := range results {
			if r.Err != nil && !errors.Is(r.Err, client.ErrNoNode) {
				return nil, r.Err
			}
			written[batch[i]] = r.Stat.Mzxid
		}
	}
	return written, nil
}
