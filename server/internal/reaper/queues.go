package reaper

import (
	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// queueGraceMS is how long an emptied queue stays, so that a program can still read it right after
// the last item, as it can below feature level 14. It is below sweepEveryMS, so that a steady stream
// of finished queues takes no more quota than other containers.
const queueGraceMS = 800

// isQueue reports whether n is a container that has held a queue's items. The caller holds r.mu.
//
// An empty container does not show what it held, so its name decides unless this server has seen
// otherwise. After a restart, an empty lock named "items" can pass for a queue until its next use.
func (r *Reaper) isQueue(n *znode.Node) bool {
	return layout.MayHoldItems(n.Path()) && n.Created() > 0 && r.notQueues[n.Path()] != n.Stat().Czxid
}

// isConfigured reports whether reaping a queue's items would lose data or an ACL. That includes the
// ACL from a Protected put, because the next put may come from someone else.
func isConfigured(tree *znode.Tree, items *znode.Node) bool {
	for _, n := range []*znode.Node{items, tree.Get(nodepath.Parent(items.Path()))} {
		if n.Kind() == znode.Container && (len(n.Data()) > 0 || n.ACL() != nil || n.Stat().Aversion > 0) {
			return true
		}
	}
	return false
}

// childDeleted records whether the parent of a deleted node only shares its name with a queue's.
func (r *Reaper) childDeleted(tree *znode.Tree, child string) {
	path := nodepath.Parent(child)
	if !layout.MayHoldItems(path) {
		return
	}
	parent := tree.Get(path)
	if parent == nil || parent.Kind() != znode.Container {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if layout.IsItem(child) {
		delete(r.notQueues, path)
		return
	}
	if r.notQueues == nil {
		r.notQueues = map[string]znode.Zxid{}
	}
	r.notQueues[path] = parent.Stat().Czxid
}
