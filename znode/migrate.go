package znode

import (
	"maps"
	"slices"
)

// Prune removes subtrees, if present, from a tree that [Tree.Migrate] maintains.
func (t *Tree) Prune(deleted []string) {
	for _, path := range deleted {
		if n := t.Get(path); n != nil && path != "/" {
			t.dropSubtree(n)
		}
	}
	t.keep()
}

// Migrate updates a copy of another service's tree in one transaction. It is like [Tree.Import],
// except that nodes may be ephemeral or already exist. If the other service has recreated a node,
// the old node's descendants are deleted. Migrate reports no changes, so nothing may be watching the
// tree.
func (t *Tree) Migrate(txn Txn, nodes []Record) *Error {
	for _, r := range nodes {
		if err := t.migrateNode(txn, r); err != nil {
			t.rollBack()
			return err
		}
	}
	t.keep()
	return nil
}

func (t *Tree) dropSubtree(n *Node) { t.unlinkAll(&Txn{}, n.at.tree(n.at.size()), nil) }

func (t *Tree) migrateNode(txn Txn, r Record) *Error {
	n, err := t.foreignNode(txn, r, MaxDataBytes)
	if err != nil {
		return err
	}
	switch old := t.Get(r.Path); {
	case old == nil:
	case r.Path != "/" && (old.czxid != r.Czxid || old.Kind() != r.Kind || old.rare().owner != r.Owner):
		t.dropSubtree(old)
	default:
		n.at = old.at
		n.setChildren(n.pzxid(), max(n.Created(), old.children()), old.children())
		n.hash = n.contentHash() + n.metaHash()
		t.do(step{old: old, new: n})
		return nil
	}
	_, err = t.linkForeign(0, n)
	return err
}

// Owners returns the sessions that own ephemeral nodes, in ascending order.
func (t *Tree) Owners() []uint64 { return slices.Sorted(maps.Keys(t.owners)) }
