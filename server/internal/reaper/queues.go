package reaper

import (
	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// issuesItemIDs reports whether n is a container that must stay because a queue would otherwise
// number its items from zero again. The caller holds r.mu.
//
// An empty container does not show what it held, so its name decides unless this server has seen
// otherwise. After a restart, that can keep an empty lock named "items" until its next use.
func (r *Reaper) issuesItemIDs(n *znode.Node) bool {
	return layout.MayHoldItems(n.Path()) && n.Created() > 0 && r.notQueues[n.Path()] != n.Stat().Czxid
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
