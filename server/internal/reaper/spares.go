package reaper

import (
	"cmp"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/sorted"
	"github.com/coxswain-io/coxswain/znode"
)

// spareQueuesMax is the most spare queues that a namespace keeps. They take about 600 KB.
const spareQueuesMax = 1000

// A resource is something that spare queues use up.
type resource uint8

const (
	queueCount     resource = iota // number of spare queues in a namespace
	clusterBytes                   // see [znode.Tree.Footprint]
	quotaNodes                     // nodes counted against a quota
	quotaPathBytes                 // upper bound on the path bytes counted against a quota
	resourceCount
)

// A limit bounds one resource.
type limit struct {
	resource resource
	scope    string // the namespace, or the quota's path
}

// A spareQueue is an empty queue that stays only until its space is needed.
type spareQueue struct {
	path       string // path of the queue's items container
	lane       znode.Lane
	idleSince  znode.Zxid
	cost       [resourceCount]int64 // what reaping it frees
	limits     []limit
	generation uint64 // the value of spares.generation when limits was computed
	belowTTL   bool   // the queue has a TTL ancestor, whose expiry would require deleting it
	evicted    bool   // the queue was chosen for deletion, because its space is needed
}

func (q *spareQueue) isIdleLonger(other *spareQueue) bool {
	return cmp.Or(cmp.Compare(q.idleSince, other.idleSince), strings.Compare(q.path, other.path)) < 0
}

// A pool holds the spare queues that count against one limit, longest idle first.
type pool struct {
	queues sorted.Set[*spareQueue]
	taken  int64
}

// spares is the leader's index of spare queues. The zero value is empty.
type spares struct {
	byPath     map[string]*spareQueue
	pools      map[limit]*pool
	generation uint64 // grows whenever a quota changes
}

func newSpareQueue(tree *znode.Tree, items *znode.Node) *spareQueue {
	queue := tree.Get(nodepath.Parent(items.Path()))
	q := &spareQueue{path: items.Path(), lane: items.Lane()}
	q.idleSince = tree.IdleSince(items)
	q.belowTTL = ancestorWhere(tree, items, isTTL) != nil

	// Deleting the queue also deletes the containers above it that have no other child.
	q.cost[queueCount] = 1
	for n := items; n.Kind() == znode.Container && n.Stat().NumChildren <= 1; n = tree.Get(nodepath.Parent(n.Path())) {
		q.cost[clusterBytes] += znode.NodeFootprint(n.Path(), 0)
		q.cost[quotaNodes]++
		q.cost[quotaPathBytes] += int64(len(n.Path()))
	}

	// A quota on the queue itself is left out, because only that queue could use the freed space.
	q.limits = []limit{{queueCount, q.lane.Namespace}, {clusterBytes, ""}}
	for _, quota := range tree.Quotas(nodepath.Parent(queue.Path())) {
		q.limits = append(q.limits, limit{quotaNodes, quota.Path})
		if quota.Metadata.Used > 0 {
			q.limits = append(q.limits, limit{quotaPathBytes, quota.Path})
		}
	}
	return q
}

// isSettled reports whether path is the items container of a spare queue that a scan can skip: its
// accounting is current, it has not been evicted, and no TTL node above it can expire.
func (s *spares) isSettled(path string) bool {
	q := s.byPath[path]
	return s.isCurrent(q) && !q.evicted && !q.belowTTL
}

// isCurrent reports whether q is not nil, and no quota has changed since its limits were computed.
func (s *spares) isCurrent(q *spareQueue) bool { return q != nil && q.generation == s.generation }

// put adds the queue with the given items container, or updates it.
func (s *spares) put(tree *znode.Tree, items *znode.Node) {
	if s.byPath == nil {
		s.byPath, s.pools = map[string]*spareQueue{}, map[limit]*pool{}
	}
	s.remove(items.Path())
	q := newSpareQueue(tree, items)
	q.generation = s.generation
	s.byPath[q.path] = q
	for _, l := range q.limits {
		p := s.pools[l]
		if p == nil {
			p = &pool{queues: sorted.New((*spareQueue).isIdleLonger)}
			s.pools[l] = p
		}
		p.queues.Set(q)
		p.taken += q.cost[l.resource]
	}
}

// remove removes the queue whose items container is at path, if it is a spare queue.
func (s *spares) remove(path string) {
	q := s.byPath[path]
	if q == nil {
		return
	}
	delete(s.byPath, path)
	for _, l := range q.limits {
		p := s.pools[l]
		p.queues.Delete(q)
		p.taken -= q.cost[l.resource]
		if p.queues.Len() == 0 {
			delete(s.pools, l)
		}
	}
}

// evict marks spare queues for deletion, longest idle first, wherever they use too much of a limit.
// It returns the lanes of the newly marked queues. A marked queue counts toward the reduction until
// it is deleted, so calling evict again does not mark more.
func (s *spares) evict(tree *znode.Tree, freeBytes int64) map[znode.Lane]bool {
	lanes := map[znode.Lane]bool{}
	var kept []string
	for l, p := range s.pools {
		excess := l.excess(tree, p.taken, freeBytes)
		if excess <= 0 {
			continue
		}
		sorted.Ascend(p.queues, &spareQueue{}, func(q *spareQueue) bool {
			if items := tree.Get(q.path); items == nil || !tree.IsSpare(items) {
				kept = append(kept, q.path) // no scan visits a container that has become permanent
			} else if !q.evicted {
				q.evicted = true
				lanes[q.lane] = true
			}
			excess -= q.cost[l.resource]
			return excess > 0
		})
	}
	for _, path := range kept {
		s.remove(path)
	}
	return lanes
}

// excess returns how much of l's resource must be freed by deleting spare queues. taken is the
// amount that they use. The result is zero or negative if none need be deleted.
func (l limit) excess(tree *znode.Tree, taken, freeBytes int64) int64 {
	switch l.resource {
	case queueCount:
		return taken - spareQueuesMax
	case clusterBytes:
		return surplus(taken, freeBytes)
	case quotaNodes:
		quota := tree.Quota(l.scope)
		// Aim for the soft limit only if deleting the spare queues can bring the usage below it.
		// Otherwise only the hard limit matters.
		softIsLower := quota.Nodes.Hard == 0 || quota.Nodes.Soft < quota.Nodes.Hard
		if softIsLower && quota.UsedNodes-taken < quota.Nodes.Soft {
			return surplus(taken, quota.Nodes.Soft-quota.UsedNodes)
		}
		if quota.Nodes.Hard > 0 {
			return surplus(taken, quota.Nodes.Hard-quota.UsedNodes)
		}
	case quotaPathBytes:
		for _, quota := range tree.Quotas(l.scope) {
			if quota.Path == l.scope && quota.Metadata.Limit > 0 {
				return surplus(taken, quota.Metadata.Limit-quota.Metadata.Used)
			}
		}
	}
	return 0
}

// surplus returns how much of a resource the spare queues must give up so that they use no more of
// it than is free afterwards. taken is what they use now, and free is what is free now.
func surplus(taken, free int64) int64 {
	if taken <= free {
		return 0
	}
	return (taken - free + 1) / 2
}
