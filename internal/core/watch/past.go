package watch

import (
	"iter"
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// Past holds the earlier versions of the nodes that have changed since some zxid. It is valid while
// the caller holds the lock for the tree and the ring.
type Past struct {
	nodes []pastNode // in the order of znode.ComparePaths
}

// pastNode is the version that the node at path had at the earlier zxid.
type pastNode struct {
	path string
	node *znode.Node // nil if it was absent
}

// Past reconstructs the subtree at root as of zxid asOf; tree is at zxid now. It returns false if
// asOf is after now, or changes it needs were evicted. It scans all changes since asOf.
func (r *Ring) Past(tree *znode.Tree, root string, asOf, now znode.Zxid) (*Past, bool) {
	if !r.Covers(root, asOf) || asOf > now {
		return nil, false
	}
	// Scan backwards, so that the last version found for a node is the earliest.
	was := map[string]*znode.Node{}
	listed := map[string]*listing{} // nodes whose list of children has changed
	for p, first := r.end, r.after(asOf); p != first; {
		p--
		e := r.at(p)
		c := e.change()
		if nodepath.Within(c.Path, root) {
			was[c.Path] = c.Old
			delete(listed, c.Path)
		}
		if c.Type == znode.DataChanged {
			continue
		}
		above := nodepath.Parent(c.Path)
		if !nodepath.Within(above, root) {
			continue
		}
		l := listed[above]
		if l == nil {
			l = &listing{}
			var known bool
			l.later, known = was[above]
			if !known {
				l.later = tree.Get(above)
			}
			listed[above] = l
		}
		l.undo(c.Type, e.pzxid)
	}
	for path, l := range listed {
		was[path] = l.later.Before(l.created, l.deleted, l.pzxid)
	}
	past := &Past{nodes: make([]pastNode, 0, len(was))}
	for path, node := range was {
		past.nodes = append(past.nodes, pastNode{path, node})
	}
	slices.SortFunc(past.nodes, func(a, b pastNode) int { return znode.ComparePaths(a.path, b.path) })
	return past, true
}

// listing accumulates the changes to a node's children.
type listing struct {
	later            *znode.Node // the node after the changes
	created, deleted int64
	pzxid            znode.Zxid // the node's pzxid before the changes
}

func (l *listing) undo(t znode.ChangeType, pzxid znode.Zxid) {
	if t == znode.Created {
		l.created++
	} else {
		l.deleted++
	}
	l.pzxid = pzxid
}

// Walk visits the earlier subtree at root in preorder, with siblings in byte order. It starts after
// the path after ("" for all) and stops when visit returns false. It returns false if root did not
// exist. root must be within p's root, and tree must be the one that p was made for.
func (p *Past) Walk(tree *znode.Tree, root, after string, visit func(path string, n *znode.Node) bool) bool {
	if i, differs := p.find(root); differs && p.nodes[i].node == nil || !differs && tree.Get(root) == nil {
		return false
	}
	i, _ := p.find(root)
	if after != "" {
		var found bool
		i, found = p.find(after)
		if found {
			i++
		}
	}
	rest := p.nodes[i:]
	// next visits the next changed node, unless that node did not exist at the past zxid.
	goOn := true
	next := func() {
		n := rest[0]
		rest = rest[1:]
		if n.node != nil && nodepath.Within(n.path, root) {
			goOn = visit(n.path, n.node)
		}
	}
	tree.Walk(root, after, func(n *znode.Node) bool {
		path := n.Path()
		for goOn && len(rest) > 0 {
			order := znode.ComparePaths(rest[0].path, path)
			if order > 0 {
				break
			}
			next()
			if order == 0 {
				return goOn
			}
		}
		if goOn {
			goOn = visit(path, n)
		}
		return goOn
	})
	for goOn && len(rest) > 0 {
		next()
	}
	return true
}

// find returns where path is in p.nodes or would be, and whether it is there.
func (p *Past) find(path string) (int, bool) {
	return slices.BinarySearchFunc(p.nodes, path, func(n pastNode, path string) int { return znode.ComparePaths(n.path, path) })
}

// Get returns the earlier version of a node within p's root, or nil if it was absent.
func (p *Past) Get(tree *znode.Tree, path string) *znode.Node {
	if i, differs := p.find(path); differs {
		return p.nodes[i].node
	}
	return tree.Get(path)
}

// Rewind converts current, a sequence of current nodes that sort after the path after, to the nodes
// as of p's zxid. It yields the nodes of current that have not changed. It also yields the earlier
// version of every changed node that sorts after that path, whether or not it is in current. It
// preserves the order of [znode.ComparePaths].
func (p *Past) Rewind(current iter.Seq[*znode.Node], after string) iter.Seq[*znode.Node] {
	return func(yield func(*znode.Node) bool) {
		next, found := p.find(after)
		if found {
			next++
		}
		yieldChanged := func(end int) bool {
			for ; next < end; next++ {
				if n := p.nodes[next].node; n != nil && !yield(n) {
					return false
				}
			}
			return true
		}
		for n := range current {
			if i, changed := p.find(n.Path()); !yieldChanged(i) || !changed && !yield(n) {
				return
			}
		}
		yieldChanged(len(p.nodes))
	}
}
