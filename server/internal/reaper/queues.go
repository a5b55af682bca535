package reaper

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/znode"
)

// queueGraceMS is how long an emptied queue stays even if its space is needed, so that its program
// can still read or delete it. It is below sweepEveryMS, so that a steady stream of finished queues
// takes no more of a full quota than other containers.
const queueGraceMS = 800

// contents is what a server has seen in a container named "items".
type contents struct {
	czxid    znode.Zxid
	hadItems bool
}

// isQueue reports whether n is a container that has held a queue's items. The caller holds r.mu.
//
// An empty container does not show what it held, so its name decides unless this server has seen
// otherwise. After a restart, an empty lock named "items" can pass for a queue.
func (r *Reaper) isQueue(n *znode.Node) bool {
	if !layout.MayHoldItems(n.Path()) || n.Created() == 0 {
		return false
	}
	seen := r.contents[n.Path()]
	return seen.hadItems || seen.czxid != n.Expiry().Czxid
}

// childDeleted records what a deleted node shows about its parent. One item makes a container a
// queue for good.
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
	// Consumers accept more names than Put gives. Below level 14 a queue stays for good, so a node that
	// only may be an item counts only if there are settings to lose.
	mayBeItem := child.Kind() == znode.Persistent && layout.IsDeliverable(child.Path())
	switch {
	case layout.IsItem(child.Path()), mayBeItem && (st.Level() >= state.LevelRecipes || protectsSettings(tree, parent)):
		seen.hadItems = true
	case r.contents[path].czxid == seen.czxid:
		return
	case seen.czxid <= r.restored && child.Kind() == znode.Persistent && protectsSettings(tree, parent):
		return // it may have held items before the restart
	}
	if r.contents == nil {
		r.contents = map[string]contents{}
	}
	r.contents[path] = seen
}

// isQueueDue is isDue for the items container of an empty queue. It adds the queue to the spare
// queues, or removes it from them, as the package comment describes.
func (r *round) isQueueDue(l *lane, items *znode.Node) bool {
	if r.st.Level() < state.LevelRecipes {
		return false
	}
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

// hasSettings reports whether n has data or an ACL. That includes the ACL from a Protected put,
// because the next put may come from someone else.
func hasSettings(n *znode.Node) bool {
	stat := n.Stat()
	return stat.DataLength > 0 || stat.Aversion > 0 || n.ACL() != nil
}

// isPermanent reports whether a queue has settings of its own. Those of a TTL node do not count,
// because it is meant to expire.
func isPermanent(tree *znode.Tree, items *znode.Node) bool {
	queue := tree.Get(nodepath.Parent(items.Path()))
	return hasSettings(items) || !isTTL(queue) && hasSettings(queue)
}

func hasConsumer(tree *znode.Tree, items *znode.Node) bool {
	return tree.Get(nodepath.Join(nodepath.Parent(items.Path()), layout.ConsumersName)) != nil
}

// protectsSettings reports whether some node's settings may depend on a queue's items container.
func protectsSettings(tree *znode.Tree, items *znode.Node) bool {
	return isPermanent(tree, items) || ancestorWhere(tree, items, isConfiguredContainer) != nil
}

func isTTL(n *znode.Node) bool { return n.Kind() == znode.TTL }

func isConfiguredContainer(n *znode.Node) bool { return n.Kind() == znode.Container && hasSettings(n) }

// ancestorWhere returns the nearest ancestor of n that matches, among those that reaping n can leave
// empty. It returns nil if there is none. The search ends at a TTL node, which must expire on time
// whatever is above it.
func ancestorWhere(tree *znode.Tree, n *znode.Node, match func(*znode.Node) bool) *znode.Node {
	for {
		n = tree.Get(nodepath.Parent(n.Path()))
		if match(n) {
			return n
		}
		if n.Kind() != znode.Container { // the root is persistent
			return nil
		}
	}
}

// claimAnchor makes a queue the anchor of the container with settings above it, unless that has
// another, and reports whether the queue is the anchor. An anchor stays, so that the container is
// never left empty. Other children cannot serve, because a lock may go at any time.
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

// waitsForQueues reports whether a TTL node would have expired but for the empty queues below it.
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
