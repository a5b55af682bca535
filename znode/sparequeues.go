package znode

import (
	"cmp"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/sorted"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// evictionWindow is the number of spare queues that an eviction compares at a time to find the
// longest idle. It exceeds the number that the leader leaves in a namespace. The value is part of
// feature level 16.
const evictionWindow = 1024

// IsSpare reports whether the queue with the given items container stays only until its space is
// needed: it has no item and no consumer, and neither that container nor the queue's own node has
// settings. Those of a TTL node do not count, because it is meant to expire.
func (t *Tree) IsSpare(items *Node) bool {
	if _, mortal := lastMS(items); !mortal || items.HasSettings() {
		return false
	}
	queue := t.Get(nodepath.Parent(items.at.path))
	if queue.Kind() != TTL && queue.HasSettings() {
		return false
	}
	return t.Get(nodepath.Join(queue.at.path, layout.ConsumersName)) == nil
}

// IdleSince returns the transaction in which an item or a consumer last came or went.
func (t *Tree) IdleSince(items *Node) Zxid {
	return max(items.pzxid(), t.Get(nodepath.Parent(items.at.path)).pzxid())
}

// evictable indexes the spare queues that a write may evict, so that a rejected write never has to
// search among the others.
type evictable struct {
	paths    sorted.Set[string] // of the items containers
	bytesMax int64              // upper bound on the footprint that evicting them all frees
}

func newEvictable() evictable { return evictable{paths: sorted.New(cmp.Less[string])} }

// followQueues updates t.evictable after a step.
func (t *Tree) followQueues(s step) {
	n := cmp.Or(s.new, s.old)
	if s.old != nil && s.old.IsQueue() || n.IsQueue() {
		t.reviewQueue(n.at.path)
	}
	if s.old == nil || s.new == nil {
		if queue, ok := strings.CutSuffix(n.at.path, "/"+layout.ConsumersName); ok {
			t.reviewQueue(queue + "/" + layout.ItemsName)
		}
	} else if n.at.dir != nil && s.old.HasSettings() != s.new.HasSettings() {
		t.reviewQueue(nodepath.Join(n.at.path, layout.ItemsName))
	}
}

// reviewQueue adds path to t.evictable or removes it, depending on the node that is there now.
func (t *Tree) reviewQueue(path string) {
	e, n := &t.evictable, t.Get(path)
	bytes := int64(strings.Count(path, "/")) * NodeFootprint(path, 0)
	if n != nil && n.IsQueue() && !n.hasRole(roleZooKeeper) && t.IsSpare(n) {
		if _, had := e.paths.Set(path); !had {
			e.bytesMax += bytes
		}
	} else if _, had := e.paths.Delete(path); had {
		e.bytesMax -= bytes
	}
}

// longestIdle returns the first evictionWindow evictable queues below root, longest idle first.
func (t *Tree) longestIdle(root string) []*Node {
	type idleQueue struct {
		items *Node
		since Zxid
	}
	var found []idleQueue
	prefix := nodepath.Join(root, "")
	sorted.Ascend(t.evictable.paths, prefix, func(path string) bool {
		if len(found) == evictionWindow || !strings.HasPrefix(path, prefix) {
			return false
		}
		items := t.Get(path)
		found = append(found, idleQueue{items, t.IdleSince(items)})
		return true
	})
	slices.SortStableFunc(found, func(a, b idleQueue) int { return cmp.Compare(a.since, b.since) })
	queues := make([]*Node, len(found))
	for i, q := range found {
		queues[i] = q.items
	}
	return queues
}

// makeSpace calls check, which applies the limits to the transaction in progress. While they reject
// it, makeSpace deletes spare queues as part of the transaction, and appends those changes.
//
// The transaction's own operations have already run. So they find every queue that existed, a queue
// that they used is no longer spare or is the last to go, and a rejected transaction evicts nothing.
func (t *Tree) makeSpace(txn *Txn, changes []Change, check func() *Error) ([]Change, *Error) {
	err := check()
	if err == nil || t.evictable.paths.Len() == 0 {
		return changes, err
	}
	evictBelow := func(root string, isFull func() bool) {
		var queues []*Node
		for batch := 1; err != nil && isFull(); batch *= 2 { // check is linear in the transaction's size
			if len(queues) == 0 {
				queues = t.longestIdle(root)
			}
			batch = min(batch, len(queues))
			if batch == 0 {
				return
			}
			for _, items := range queues[:batch] {
				changes = t.evict(txn, changes, items)
			}
			queues, t.overdrawn = queues[batch:], nil
			err = check()
		}
	}
	for _, q := range slices.Clone(t.quotas.charged) {
		evictBelow(q.Path, q.needsNodesRemoved)
	}
	evictBelow("/", func() bool { return err.Code == CodeNoSpace })
	return changes, err
}

// needsNodesRemoved reports whether q is beyond a limit that nodes without data count against.
func (q *quota) needsNodesRemoved() bool {
	return q.Nodes.Hard > 0 && q.UsedNodes > q.Nodes.Hard || q.Bytes.Hard > 0 && q.metadata > q.Allowance()
}

// evict deletes a spare queue's items container or an error record, and the containers above it
// that this leaves empty.
func (t *Tree) evict(txn *Txn, changes []Change, n *Node) []Change {
	for {
		changes = t.unlink(txn, changes, n.at)
		n = t.Get(nodepath.Parent(n.at.path))
		if _, mortal := lastMS(n); !mortal || n.Kind() != Container || n.hasRole(roleQueue|roleZooKeeper) {
			return changes
		}
	}
}

// HasOnlyLeftovers reports whether all nodes below n are containers without settings, such as those
// of spare queues. Nobody has stored anything in them.
func (t *Tree) HasOnlyLeftovers(n *Node) bool {
	only := true
	n.at.walk(func(p *place) bool {
		only = p == n.at || p.node.Kind() == Container && !p.node.HasSettings()
		return only
	})
	return only
}
