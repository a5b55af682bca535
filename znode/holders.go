package znode

import (
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// Holders returns one ephemeral node for each session and lease that owns any in the subtree at root,
// in bytewise order of their paths. Its cost depends on the number of owners, not of nodes.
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

// Transient iterates over the ephemeral nodes below root, and with withTTL over the childless TTL
// nodes too, in no particular order. Its cost does not depend on the number of persistent nodes.
func (t *Tree) Transient(root string, withTTL bool) iter.Seq[*Node] {
	inside := nodepath.Join(root, "")
	return func(yield func(*Node) bool) {
		more := true
		visit := func(p *place) bool {
			if !strings.HasPrefix(p.path, inside) {
				return false
			}
			more = more && yield(p.node)
			return more
		}
		for _, owned := range t.owners {
			owned.ascend(inside, visit)
		}
		for _, owned := range t.leased {
			owned.ascend(inside, visit)
		}
		if withTTL {
			t.deadlines.set.Ascend(deadline{Lane{Kind: TTL}, math.MinInt64, new(place)}, func(d deadline) bool {
				visit(d.at)
				return more
			})
		}
	}
}
