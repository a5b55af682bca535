package znode

import (
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// ComparePaths compares paths in the order in which [Tree.Walk] visits them: a node before its
// children, siblings by the bytes of their names. That is bytewise order with "/" as the smallest
// byte: "/a", "/a/b", "/a-b". The paths need not be valid; "" comes first.
func ComparePaths(a, b string) int { return nodepath.Compare(a, b) }

// Walk visits root and all nodes below it in the order of [ComparePaths], until visit returns
// false. It begins after the path after ("" for all), which need not exist. It reports false if
// root is absent.
//
// visit may retain the nodes, but must not modify the tree.
func (t *Tree) Walk(root, after string, visit func(*Node) bool) bool {
	n := t.Get(root)
	if n == nil {
		return false
	}
	t.walkAfter(n.at, after, func(p *place) bool { return visit(p.node) })
	return true
}

// walkAfter visits the nodes in p's subtree whose paths sort later than after. It reports false if
// visit stopped the walk.
func (t *Tree) walkAfter(p *place, after string, visit func(*place) bool) bool {
	if ComparePaths(after, p.path) < 0 {
		return p.walk(visit)
	}
	if p.dir == nil {
		return true
	}
	child := "" // the child whose subtree would contain after; "" if after is p's path
	if after != p.path {
		prefix := nodepath.Join(p.path, "")
		rest, inside := strings.CutPrefix(after, prefix)
		if !inside {
			return true // p's whole subtree precedes the starting point
		}
		name, _, _ := strings.Cut(rest, "/")
		child = prefix + name
		if c := t.Get(child); name != "" && c != nil && !t.walkAfter(c.at, after, visit) {
			return false
		}
	}
	return p.walkChildren(child, visit)
}

// walk visits p and all nodes below it. It reports false if visit has returned false.
func (p *place) walk(visit func(*place) bool) bool {
	return visit(p) && (p.dir == nil || p.walkChildren("", visit))
}

// walkChildren visits the subtrees of p's children whose paths sort later than after. p.dir must
// not be nil.
func (p *place) walkChildren(after string, visit func(*place) bool) bool {
	on := true
	p.dir.children.ascend(after, func(c *place) bool {
		on = c.walk(visit)
		return on
	})
	return on
}

// WalkFrom is like [Tree.Walk], but starts at the path from rather than after it, and skips the
// reserved nodes.
func (t *Tree) WalkFrom(root, from string, visit func(*Node) bool) {
	unreserved := func(n *Node) bool { return access.Reserved(n.at.path) || visit(n) }
	if n := t.Get(from); n == nil || unreserved(n) {
		t.Walk(root, from, unreserved)
	}
}
