package reaper

import (
	"maps"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/znode"
)

// guesses stands in for containers' roles, which feature level 15 does not record.
//
// Apply does not know queues at that level. It ignores a proposed deletion if the container was
// written or given a child meanwhile, but cannot see that a consumer or an ACL was added.
type guesses struct {
	contents map[string]contents // what the containers named "items" have held, keyed by path
	anchors  map[string]string   // on the leader: maps a container's path to its anchor's
}

// contents records whether this server has seen queue items in a container named "items".
type contents struct {
	czxid    znode.Zxid
	hadItems bool
}

// isQueue reports whether n is a container that has held a queue's items.
//
// An empty container does not show what it held, so every container named "items" counts as a queue
// unless this server has seen only other children in it. After a restart, an empty lock with that
// name can therefore be mistaken for a queue.
func (g *guesses) isQueue(n *znode.Node) bool {
	if !layout.MayHoldItems(n.Path()) || n.Created() == 0 {
		return false
	}
	seen := g.contents[n.Path()]
	return seen.hadItems || seen.czxid != n.Expiry().Czxid
}

// deleted records whether a deleted node shows its parent to be a queue. A container that has held
// one queue item counts as a queue for as long as it exists. Containers up to the zxid restored were
// loaded in bulk.
func (g *guesses) deleted(tree *znode.Tree, child *znode.Node, restored znode.Zxid) {
	delete(g.contents, child.Path())
	delete(g.anchors, child.Path())
	path := nodepath.Parent(child.Path())
	if !layout.MayHoldItems(path) {
		return
	}
	parent := tree.Get(path)
	if parent == nil || parent.Kind() != znode.Container {
		return
	}
	seen := contents{czxid: parent.Expiry().Czxid}
	switch persistent := child.Kind() == znode.Persistent; {
	case layout.IsItem(child.Path()), persistent && layout.IsDeliverable(child.Path()):
		seen.hadItems = true
	case g.contents[path].czxid == seen.czxid:
		return
	case seen.czxid <= restored && persistent && (parent.HasSettings() || ancestorWhere(tree, parent, isConfiguredContainer) != nil):
		// Record nothing, so that the container still counts as a queue. It may have held items
		// before it was loaded, and deleting it could lose data or an ACL.
		return
	}
	if g.contents == nil {
		g.contents = map[string]contents{}
	}
	g.contents[path] = seen
}

// restored discards the guesses about containers that a loaded tree lacks.
func (g *guesses) restored(tree *znode.Tree) {
	g.anchors = nil
	maps.DeleteFunc(g.contents, func(path string, _ contents) bool { return tree.Get(path) == nil })
}

func isConfiguredContainer(n *znode.Node) bool { return n.Kind() == znode.Container && n.HasSettings() }

// claimAnchor reports whether the queue is the anchor of a container above it that has data or an
// ACL, and makes it the anchor if there is none yet. An anchor is a queue that is kept so that the
// container never becomes empty and is deleted. Other children, such as locks, cannot serve as
// anchors, because they may disappear at any time.
func (g *guesses) claimAnchor(tree *znode.Tree, items *znode.Node) bool {
	container := ancestorWhere(tree, items, isConfiguredContainer)
	if container == nil {
		return false
	}
	if anchor := tree.Get(g.anchors[container.Path()]); anchor != nil && g.isQueue(anchor) {
		return anchor == items
	}
	if g.anchors == nil {
		g.anchors = map[string]string{}
	}
	g.anchors[container.Path()] = items.Path()
	return true
}
