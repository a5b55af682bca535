package znode

import (
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// A Role is a set of flags that record how a container was created and used. They decide when it is
// deleted once it is empty:
//
//	Role      Deleted
//	explicit  at once, as in ZooKeeper
//	parent    at once, unless it has data or an ACL that someone has set, or see [Txn.Keeps]
//	          (the initial data of a provisional node does not count)
//	queue     when its space is needed, unless it is permanent or has a consumer; see [Tree.IsSpare]
//
// Other nodes have role 0, except for some contenders (see [Tree.admitContender]), and so do all
// nodes below feature level 16. The values are part of the snapshot format.
type Role uint16

const (
	roleExplicit    Role = 1 << iota // a client asked for a container at this path
	roleParent                       // it was created as a missing parent
	roleQueue                        // it has held a queue's item; this overrides the other two
	roleACLSet                       // its ACL was set after its creation
	roleZooKeeper                    // a ZooKeeper client created it or watched its children
	roleProvisional                  // a parent whose data nobody has set; see [Node.isProvisional]
	roleStandIn                      // level 15 would have created a persistent node; see [Node.Mirrored]
	roleKept                         // a kazoo lock, which would fail for good without it, has queued in it; or see [Txn.Keeps]

	roleAll = roleKept<<1 - 1
)

func (n *Node) hasRole(flags Role) bool { return n.rare().role&flags != 0 }

// IsQueue reports whether n is the container of a queue's items. It is false below level 16.
func (n *Node) IsQueue() bool { return n.hasRole(roleQueue) }

// HasSettings reports whether n has data or an ACL, or has ever had its ACL set.
func (n *Node) HasSettings() bool {
	return n.data.len() > 0 || n.acl() != nil || n.rare().aversion > 0
}

// isKept reports whether n is a container that must stay because of its data, its ACL or its role.
//
// The ACL with which a parent was created does not count, or every protected lock would leave a
// node. A queue's does, because the producer that recreates the queue may be another user.
func (n *Node) isKept() bool {
	switch {
	case n.hasRole(roleKept):
		return true
	case n.IsQueue():
		return n.HasSettings()
	}
	hasData := n.data.len() > 0 && !n.hasRole(roleProvisional)
	return n.hasRole(roleParent) && (hasData || n.acl() != nil && n.hasRole(roleACLSet))
}

// Keeps reports whether op turns the existing node n, a container that was created as a missing
// parent, into one that stays. op asks for a persistent node there, and would otherwise succeed
// only for the node to vanish later. Such a create changes n without reporting a [Change].
func (txn *Txn) Keeps(op *Op, n *Node) bool {
	asks := op.Kind == OpCreate && op.Flags&CreateIfAbsent != 0 && op.Mode == ModePersistent && !op.Provisional
	return asks && txn.Rules.Has(feature.KeptParents) && n.isPlainParent() && !n.hasRole(roleKept) &&
		(txn.Veto == nil || !txn.Veto.IsReadOnly(op.Path))
}

// isPlainParent reports whether n was created as a missing parent, and has held no queue items.
func (n *Node) isPlainParent() bool { return n.hasRole(roleParent) && !n.IsQueue() }

// roleOf returns the role of a node that txn creates. A container is explicit or a parent.
func (txn *Txn) roleOf(kind Kind, origin Role) Role {
	switch {
	case kind != Container || !txn.Rules.Has(feature.Roles):
		return 0
	case txn.ZooKeeper:
		return origin | roleZooKeeper
	}
	return origin
}

// setRole sets the role of the container or ephemeral node n, which must not be in the tree yet.
func (n *Node) setRole(role Role) {
	x := *n.extra
	x.role = role
	n.extra = &x
}

// addRole adds flags to the role of the container n, and returns its new version.
func (t *Tree) addRole(n *Node, flags Role) *Node {
	next := *n
	next.setRole(n.extra.role | flags)
	next.hash = n.hash - n.metaHash() + next.metaHash()
	t.do(step{old: n, new: &next})
	return &next
}

// markQueue returns the version of parent that gets a child at path. A container becomes a queue
// with the first child whose name a queue's producer would generate.
func (t *Tree) markQueue(parent *Node, path string) *Node {
	if parent.rare().role == 0 || parent.IsQueue() || !layout.IsItem(path) {
		return parent
	}
	return t.addRole(parent, roleQueue)
}

// MarkWatched records that a ZooKeeper client watches the children of the node at path. Some
// ZooKeeper libraries fail if such a container disappears early, so no write evicts it.
func (t *Tree) MarkWatched(path string) {
	if n := t.Get(path); n != nil && n.IsUnwatched() {
		t.addRole(n, roleZooKeeper)
		t.keep()
	}
}

// IsUnwatched reports whether [Tree.MarkWatched] would change n.
func (n *Node) IsUnwatched() bool { return n.rare().role != 0 && !n.hasRole(roleZooKeeper) }

// AssignRoles gives every container a role when the cluster reaches level 16.
func (t *Tree) AssignRoles() {
	t.rewrite("/", func(n *Node) bool { return n.Kind() == Container }, func(n *Node) { n.setRole(t.inferRole(n)) })
}

// inferRole returns the role of a container whose origin was not recorded. In doubt it is a parent,
// because that loses nothing.
func (t *Tree) inferRole(n *Node) Role {
	role := roleParent
	// A parent is created without data, so data at version 0 shows an explicit container. Curator's
	// PersistentTtlNode also updates its container, which has a TTL node as its only child. Level 15
	// keeps a container with data or an ACL for as long as it has queues, so the raise must not endanger
	// that.
	if n.data.len() > 0 && (n.version == 0 || t.hasOnlyTTLChild(n)) && !t.hasQueueBelow(n) {
		role = roleExplicit
	}
	if n.rare().aversion > 0 || n.acl() != nil && t.hasQueueBelow(n) {
		role |= roleACLSet
	}
	if layout.MayHoldItems(n.at.path) && n.Created() > 0 {
		role |= roleQueue
	}
	return role
}

// hasQueueBelow reports whether a chain of containers leads from n to what may be a queue's items.
func (t *Tree) hasQueueBelow(n *Node) (found bool) {
	t.Children(n.at.path, "", func(_ string, child *Node) bool {
		found = child.Kind() == Container && (layout.MayHoldItems(child.at.path) || t.hasQueueBelow(child))
		return !found
	})
	return found
}

func (t *Tree) hasOnlyTTLChild(n *Node) (only bool) {
	t.Children(n.at.path, "", func(_ string, child *Node) bool {
		only = n.children() == 1 && child.Kind() == TTL
		return false
	})
	return only
}
