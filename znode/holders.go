package znode

import (
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// Holders finds the sessions and leases that own ephemeral nodes in the subtree at root, and
// returns one such node for each owner, in bytewise order of the nodes' paths. Its cost depends on
// the number of owners, not of nodes.
func (t *Tree) Holders(root string) (nodes []*Node) {
	if n := t.Get(root); n != nil && n.Kind() == Ephemeral {
		return []*Node{n}
	}
	add := func(owned *places) {
		if n := owned.firstWithin(root); n != nil {
			nodes = append(nodes, n)
		}
	}
	for _, owned := range t.owners {
		add(owned)
	}
	for _, owned := range t.leased {
		add(owned)
	}
	slices.SortFunc(nodes, func(a, b *Node) int { return strings.Compare(a.at.path, b.at.path) })
	return nodes
}

// OwnsWithin reports whether a session owns an ephemeral node in the subtree at root.
func (t *Tree) OwnsWithin(owner uint64, root string) bool {
	if n := t.Get(root); n != nil && n.Kind() == Ephemeral {
		return n.Lease() == 0 && n.extra.owner == owner
	}
	owned := t.owners[owner]
	return owned != nil && owned.firstWithin(root) != nil
}

// firstWithin returns the first node of s below root, or nil.
func (s *places) firstWithin(root string) (first *Node) {
	s.ascend(nodepath.Join(root, ""), func(p *place) bool {
		if nodepath.Within(p.path, root) {
			first = p.node
		}
		return false
	})
	return first
}
