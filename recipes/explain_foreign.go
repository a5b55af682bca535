package recipes

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// A foreignSemaphore is a kazoo or Curator semaphore that has holders.
type foreignSemaphore struct {
	leases, queue    string // parents of the holders and of the waiters
	holders, waiters []client.Entry
	permits          int // 0 for Curator, which does not store the limit
}

// foreignSemaphoreAt returns the semaphore at n, or the zero value. below maps each node's path to
// its children, and includes childless nodes.
func foreignSemaphoreAt(n client.Entry, below map[string][]client.Entry) (s foreignSemaphore) {
	s.leases, s.queue = nodepath.Join(n.Path, layout.CuratorLeasesName), nodepath.Join(n.Path, layout.CuratorQueueName)
	s.holders = ephemeralNamed(below[s.leases], layout.IsCuratorLease)
	if len(s.holders) > 0 {
		s.waiters = contenderNodes(below[s.queue])
		// Curator's first waiter creates its lease node before a permit is free, and leaves the
		// queue only once the lease is within the limit. That lease is not a holder yet.
		if last := len(s.holders) - 1; last > 0 && len(s.waiters) > 0 {
			if lease, first := s.holders[last].Stat, s.waiters[0].Stat; lease.Owner == first.Owner && lease.Czxid > first.Czxid {
				s.holders = s.holders[:last]
			}
		}
		return s
	}
	s.leases, s.queue, s.permits = n.Path, n.Path+layout.KazooQueueSuffix, permitsOf(n.Data)
	s.holders = ephemeralNamed(below[s.leases], layout.IsKazooLease)
	queue, hasQueue := below[s.queue]
	if len(s.holders) == 0 || s.permits == 0 && !hasQueue {
		return foreignSemaphore{}
	}
	s.waiters = contenderNodes(queue)
	return s
}

func (s foreignSemaphore) claims() []Claim {
	claims := semaphoreClaims(s.holders, s.waiters, s.leases)
	for i, n := range slices.Concat(s.holders, s.waiters) {
		claims[i].Permits, claims[i].Data = 1, n.Data
	}
	return claims
}

// addKazooQueues reads the wait queues of kazoo semaphores that are missing from tree and appends
// them. A queue can be missing for two reasons. kazoo stores it as a sibling of the semaphore, so
// the queue of a semaphore at the subtree's root lies outside the subtree. Also, Find omits empty
// queues. Even an empty queue matters, because kazoo stores no limit in a semaphore node that
// already existed. Only the queue's existence then distinguishes the semaphore from a group.
func addKazooQueues(
	ctx context.Context, c *client.Client, tree []client.Entry, missing missingChildren, zxid client.Zxid,
) ([]client.Entry, error) {
	unlisted := map[string]bool{}
	for _, lease := range ephemeralNamed(tree, layout.IsKazooLease) {
		unlisted[nodepath.Parent(lease.Path)+layout.KazooQueueSuffix] = true
	}
	for _, n := range tree {
		delete(unlisted, n.Path)
	}
	for i, n := range tree {
		queue := n.Path + layout.KazooQueueSuffix
		if !unlisted[queue] || i > 0 && permitsOf(n.Data) > 0 {
			continue
		}
		for e, err := range readTree(ctx, c, queue, 1, client.AsOf(zxid)) {
			switch {
			case errors.Is(err, client.ErrNoNode):
			case errors.Is(err, client.ErrNoAuth):
				missing[queue]++
			case err != nil:
				return nil, err
			case e.Path == queue || nodepath.Parent(e.Path) == queue:
				tree = append(tree, e)
			}
		}
	}
	return tree, nil
}

// addWriteLocks adds claims for writers, the contenders of ZooKeeper's WriteLock recipe. A writer
// waits for the ordinary contenders in line, but those contenders do not wait for writers.
func addWriteLocks(claims []Claim, line, writers []client.Entry) []Claim {
	if len(writers) == 0 {
		return claims
	}
	all := slices.Concat(line, writers)
	slices.SortStableFunc(all, func(a, b client.Entry) int { return compareContenders(a.Path, b.Path) })
	for _, claim := range lockClaims(all, "") {
		if layout.IsWriteLock(nodepath.Name(claim.Path)) {
			claims = append(claims, claim)
		}
	}
	slices.SortStableFunc(claims, func(a, b Claim) int { return compareContenders(a.Path, b.Path) })
	e := Explanation{Claims: claims}
	return append(e.Holders(), e.Waiters()...)
}

// ephemeralNamed returns the ephemeral nodes with matching names, oldest first.
func ephemeralNamed(nodes []client.Entry, matches func(name string) bool) (some []client.Entry) {
	for _, n := range nodes {
		if n.Stat.Kind == client.KindEphemeral && matches(nodepath.Name(n.Path)) {
			some = append(some, n)
		}
	}
	slices.SortStableFunc(some, func(a, b client.Entry) int { return cmp.Compare(a.Stat.Czxid, b.Stat.Czxid) })
	return some
}
