package reaper

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/znode"
)

// queueGraceMS is how long an emptied queue is kept even if its space is needed, so that the
// application can still read or delete it. It is shorter than sweepEveryMS, so that finished queues
// do not occupy a full quota for longer than other empty containers do.
const queueGraceMS = 800

// contents records whether this server has seen queue items in a container named "items".
type contents struct {
	czxid    znode.Zxid
	hadItems bool
}

// isQueue reports whether n is a container that has held a queue's items. The caller holds r.mu.
//
// An empty container does not show what it held, so every container named "items" counts as a queue
// unless this server has seen only other children in it. After a restart, an empty lock with that
// name can therefore be mistaken for a queue.
func (r *Reaper) isQueue(n *znode.Node) bool {
	if !layout.MayHoldItems(n.Path()) || n.Created() == 0 {
		return false
	}
	seen := r.contents[n.Path()]
	return seen.hadItems || seen.czxid != n.Expiry().Czxid
}

// childDeleted records whether a deleted child shows its parent to be a queue. A container that has
// held one queue item counts as a queue for as long as it exists.
func (r *Reaper) childDeleted(st *state.State, child *znode.Node) {
	tree, path := st.Tree(), nodepath.Parent(child.Path())
	if !layout.MayHoldItems(path) {
		return
	}
	parent := tree.Get(path)
	if parent == nil || parent.Kind() != znode.Container {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := contents{czxid: parent.Expiry().Czxid}
	// Queue consumers also accept children whose names a put would not generate, so such a child
	// may or may not be an item. Treat it as one.
	mayBeItem := child.Kind() == znode.Persistent && layout.IsDeliverable(child.Path())
	switch {
	case layout.IsItem(child.Path()), mayBeItem:
		seen.hadItems = true
	case r.contents[path].czxid == seen.czxid:
		return
	case seen.czxid <= r.restored && child.Kind() == znode.Persistent && protectsSettings(tree, parent):
		// Record nothing, so that the container still counts as a queue. It was loaded in bulk, and
		// may have held items before that.
		return
	}
	if r.contents == nil {
		r.contents = map[string]contents{}
	}
	r.contents[path] = seen
}

// isQueueDue reports whether the items container of an empty queue should be deleted now. It also
// adds the queue to the spare queues, or removes it from them, as the package comment describes.
func (r *round) isQueueDue(l *lane, items *znode.Node) bool {
	spare := r.spares.byPath[items.Path()]
	isCurrent := r.spares.isCurrent(spare)
	tree := r.st.Tree()
	if isPermanent(tree, items) || hasConsumer(tree, items) || r.claimAnchor(items) {
		r.spares.remove(items.Path())
		return false
	}
	if spare == nil && !r.isGraceOver(l, items) {
		return false
	}
	if isCurrent && spare.evicted {
		return true
	}
	if ttl := ancestorWhere(tree, items, isTTL); ttl != nil && r.waitsForQueues(ttl) {
		return true
	}
	if !isCurrent {
		r.spares.put(tree, items)
	}
	return false
}

// queueChanged updates what is known about queues after a change to any node.
func (r *Reaper) queueChanged(st *state.State, change *znode.Change) {
	parent := nodepath.Parent(change.Path)
	switch {
	case access.IsQuota(change.Path):
		r.mu.Lock()
		r.spares.generation++
		r.mu.Unlock()
	case change.New == nil:
		r.childDeleted(st, change.Old)
	case change.Old != nil:
	case layout.MayHoldItems(parent):
		r.queueUsed(parent)
	case nodepath.Name(change.Path) == layout.ConsumersName:
		r.queueUsed(nodepath.Join(parent, layout.ItemsName))
	}
}

// queueUsed records that the queue with the given items container is no longer idle.
func (r *Reaper) queueUsed(items string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.spares.remove(items)
}

// isGraceOver reports whether a queue has been empty for long enough to be reaped.
func (r *round) isGraceOver(l *lane, items *znode.Node) bool {
	if !r.isNative(items) {
		return r.isDueForZooKeeper(l, items)
	}
	l.hasQueues = true
	return r.hasWaited(l, items, queueGraceMS)
}

// hasSettings reports whether n has data or an ACL. An ACL that was set by a Protected put counts
// too, because the next put may come from another user.
func hasSettings(n *znode.Node) bool {
	stat := n.Stat()
	return stat.DataLength > 0 || stat.Aversion > 0 || n.ACL() != nil
}

// isPermanent reports whether a queue must be kept because its node or its items container has data
// or an ACL. If the queue's node is a TTL node, its own data and ACL do not count, because it is
// meant to expire.
func isPermanent(tree *znode.Tree, items *znode.Node) bool {
	queue := tree.Get(nodepath.Parent(items.Path()))
	return hasSettings(items) || !isTTL(queue) && hasSettings(queue)
}

func hasConsumer(tree *znode.Tree, items *znode.Node) bool {
	return tree.Get(nodepath.Join(nodepath.Parent(items.Path()), layout.ConsumersName)) != nil
}

// protectsSettings reports whether deleting a queue's items container could lose data or an ACL:
// its own, or that of a container above it that might be left empty.
func protectsSettings(tree *znode.Tree, items *znode.Node) bool {
	return hasSettings(items) || ancestorWhere(tree, items, isConfiguredContainer) != nil
}

func isTTL(n *znode.Node) bool { return n.Kind() == znode.TTL }

func isConfiguredContainer(n *znode.Node) bool { return n.Kind() == znode.Container && hasSettings(n) }

// ancestorWhere returns the nearest ancestor of n that satisfies match, or nil. It searches only
// the ancestors that deleting n could leave empty, up to and including the first that is not a
// container. So it stops at a TTL node, which must expire on time whatever is above it.
func ancestorWhere(tree *znode.Tree, n *znode.Node, match func(*znode.Node) bool) *znode.Node {
	for {
		n = tree.Get(nodepath.Parent(n.Path()))
		if match(n) {
			return n
		}
		if n.Kind() != znode.Container { // this always ends the loop, because the root is not a container
			return nil
		}
	}
}

// claimAnchor reports whether the queue is the anchor of a container above it that has data or an
// ACL, and makes it the anchor if there is none yet. An anchor is a queue that is kept so that the
// container never becomes empty and is deleted. Other children, such as locks, cannot serve as
// anchors, because they may disappear at any time.
func (r *round) claimAnchor(items *znode.Node) bool {
	tree := r.st.Tree()
	container := ancestorWhere(tree, items, isConfiguredContainer)
	if container == nil {
		return false
	}
	if anchor := tree.Get(r.anchors[container.Path()]); anchor != nil && r.isQueue(anchor) {
		return anchor == items
	}
	if r.anchors == nil {
		r.anchors = map[string]string{}
	}
	r.anchors[container.Path()] = items.Path()
	return true
}

// waitsForQueues reports whether a TTL node is past its TTL, and is kept only by containers below
// it that have no data or ACL, such as empty queues.
func (r *round) waitsForQueues(ttl *znode.Node) bool {
	if !ttl.ExpiredIfChildless(int64(r.st.Sessions().Clock())) {
		return false
	}
	waits, known := r.waitingTTLs[ttl]
	if !known {
		r.st.Tree().Walk(ttl.Path(), "", func(n *znode.Node) bool {
			waits = n == ttl || n.Kind() == znode.Container && !hasSettings(n)
			return waits
		})
		r.waitingTTLs[ttl] = waits
	}
	return waits
}
