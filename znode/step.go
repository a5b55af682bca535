package znode

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// step is the smallest change to a tree: one node is created (old is nil), deleted (new is nil) or
// replaced by its next version. Only put updates the state derived from nodes, so applying the
// reverse steps completely undoes a failed transaction.
type step struct {
	in  *place // the parent of a created or deleted node; nil for the root
	old *Node
	new *Node
}

// put applies s and updates all derived state.
func (t *Tree) put(s step) {
	n := s.new
	if n == nil {
		n = s.old
	}
	at := n.at
	for _, snap := range t.snapshots {
		snap.save(at.path, s.old)
	}
	if s.new != nil {
		at.node = s.new
	}
	switch {
	case s.old == nil:
		t.index.add(s.new)
		t.enter(s.in, s.new)
	case s.new == nil:
		t.index.remove(at.path)
		t.leave(s.in, s.old)
	default:
		t.index.replace(s.new)
		if s.old.Lease() != s.new.Lease() {
			t.unlist(s.old)
			t.list(s.new)
		}
	}
	if n.extra != nil {
		t.deadlines.move(s.old, s.new)
		if s.new == nil && n.Kind().Expires() {
			unpin(t.deadlines.set, &t.expired, n)
		}
	}
	t.countOrigins(s.old, s.new)
	t.ready.move(s.old, s.new)
	if s.old.isTTL() || s.new.isTTL() { // both indexes contain only TTL nodes
		t.errorRecords.move(s.old, s.new)
		t.results.move(s.old, s.new)
		t.keyMarkers.move(s.old, s.new)
	}
	t.followQueues(s)
	t.aclBytes += t.acls.move(s.old, s.new)
	if s.old != nil && s.new != nil && s.old.rare().acl != s.new.rare().acl {
		t.aclChanges++
	}
	nodes, bytes := int64(0), int64(0)
	if s.old != nil {
		t.digest -= s.old.hash
		nodes, bytes = -1, -s.old.data.len()
	}
	if s.new != nil {
		t.digest += s.new.hash
		nodes, bytes = nodes+1, bytes+s.new.data.len()
	}
	t.dataBytes += bytes
	t.pathBytes += nodes * int64(len(at.path))
	if len(t.quotas.byPath) > 0 {
		t.quotas.charge(at.path, nodes, bytes, s.new.metadata()-s.old.metadata())
	}
}

// enter adds a new node to its parent's directory and the tree-wide indexes.
func (t *Tree) enter(in *place, n *Node) {
	t.count++
	if in != nil {
		d := t.dirOf(in)
		d.children.insert(n.at)
		d.add(1)
	}
	t.list(n)
}

// leave removes a deleted node from its parent's directory and the tree-wide indexes.
func (t *Tree) leave(in *place, n *Node) {
	t.count--
	in.dir.children.remove(n.at)
	in.dir.add(-1)
	t.unlist(n)
}

// list adds n to the tree-wide indexes and counts for its kind.
func (t *Tree) list(n *Node) {
	t.contenders.add(n)
	switch kind := n.Kind(); {
	case n.Lease() != 0:
		addOwned(t.leased, n.leasePath(), n.at)
	case kind == Ephemeral:
		addOwned(t.owners, n.extra.owner, n.at)
	case kind.Expires():
		t.expiring++
	}
}

// unlist is the reverse of list.
func (t *Tree) unlist(n *Node) {
	t.contenders.remove(n)
	switch kind := n.Kind(); {
	case n.Lease() != 0:
		removeOwned(t.leased, n.leasePath(), n.at)
	case kind == Ephemeral:
		removeOwned(t.owners, n.extra.owner, n.at)
	case kind.Expires():
		t.expiring--
	}
}

func addOwned[K comparable](sets map[K]*places, owner K, p *place) {
	if sets[owner] == nil {
		sets[owner] = &places{}
	}
	sets[owner].insert(p)
}

func removeOwned[K comparable](sets map[K]*places, owner K, p *place) {
	sets[owner].remove(p)
	if sets[owner].len() == 0 {
		delete(sets, owner)
	}
}

// dirOf returns p's directory, creating it if p has never had a child. The root and p's parent
// always have a directory.
func (t *Tree) dirOf(p *place) *dir {
	if p.dir == nil {
		p.dir = &dir{up: t.Get(nodepath.Parent(p.path)).at.dir}
	}
	return p.dir
}

// do applies s and records it in the current transaction's undo log.
func (t *Tree) do(s step) {
	t.put(s)
	t.undo = append(t.undo, s)
}

// keep commits the current transaction.
func (t *Tree) keep() {
	t.itemTick = max(t.itemTick, t.spent.itemTick)
	t.settleOverdrafts()
	t.endTransaction()
}

func (t *Tree) endTransaction() {
	clear(t.undo) // drop references to the replaced versions
	t.undo = t.undo[:0]
	if cap(t.undo) > 4*MaxTreeNodes { // only an etcd range delete needs more
		t.undo = nil
	}
	t.quotas.settle("")
	t.spent, t.overdrawn = budget{}, nil
}

// rollBack aborts the current transaction, undoing its steps in reverse order.
func (t *Tree) rollBack() {
	for i := len(t.undo) - 1; i >= 0; i-- {
		s := t.undo[i]
		t.put(step{in: s.in, old: s.new, new: s.old})
	}
	t.endTransaction()
}

// link adds n as a child of parent, which must be that node's current version.
func (t *Tree) link(zxid Zxid, parent, n *Node) Change {
	after := parent.withChild(zxid)
	t.do(step{in: parent.at, new: n})
	t.do(step{old: parent, new: after})
	return Change{Type: Created, Path: n.at.path, New: n, OldParent: parent, NewParent: after}
}

// unlink deletes the given nodes in order and appends the changes. Each node must be childless by
// the time it is deleted. Consecutive siblings share a single update of their parent.
func (t *Tree) unlink(txn *Txn, changes []Change, all ...*place) []Change {
	changes, t.undo = slices.Grow(changes, len(all)), slices.Grow(t.undo, len(all)+1)
	for len(all) > 0 {
		first, siblings := t.Get(nodepath.Parent(all[0].path)), 1
		for siblings < len(all) && nodepath.Parent(all[siblings].path) == first.at.path {
			siblings++
		}
		parent, last := first, first.withoutChildren(txn.Zxid, siblings)
		for i, p := range all[:siblings] {
			after := last
			if !txn.Rules.Has(feature.BulkDeletes) && i < siblings-1 {
				after = parent.withoutChildren(txn.Zxid, 1)
			}
			t.do(step{in: first.at, old: p.node})
			changes = append(changes, Change{Type: Deleted, Path: p.path, Old: p.node, OldParent: parent, NewParent: after})
			parent = after
		}
		t.do(step{old: first, new: last})
		all = all[siblings:]
	}
	return changes
}
