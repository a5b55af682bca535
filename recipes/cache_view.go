package recipes

import (
	"iter"
	"strings"

	"github.com/tidwall/btree"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// A View is an immutable snapshot of a [Cache] at a transaction boundary. Taking a view is free,
// and retaining it costs memory only for nodes that have since changed. Its methods do not block
// and are safe for concurrent use. The zero value is an empty view.
//
// Views share nodes, so an entry's Data must not be modified.
type View struct {
	zxid client.Zxid
	tree *nodeTree // never changed; nil if empty
}

// nodeAt is an immutable version of a node and its path. The path is stored inline because a lookup
// compares about twenty paths but returns only one node.
type nodeAt struct {
	path string
	node *client.Node
}

func (p nodeAt) entry() client.Entry {
	if p.node == nil {
		return client.Entry{}
	}
	return client.Entry{Path: p.path, Stat: p.node.Stat, Data: p.node.Data}
}

// A nodeTree is a copy-on-write B-tree of nodes, ordered by [nodepath.Compare].
type nodeTree = btree.BTreeG[nodeAt]

func newNodeTree() *nodeTree {
	before := func(a, b nodeAt) bool { return nodepath.Compare(a.path, b.path) < 0 }
	return btree.NewBTreeGOptions(before, btree.Options{NoLocks: true})
}

// Zxid returns the last transaction included in the view.
func (v View) Zxid() client.Zxid { return v.zxid }

// Len returns the number of nodes in the view.
func (v View) Len() int {
	if v.tree == nil {
		return 0
	}
	return v.tree.Len()
}

// Get returns the node at path, and whether it exists in the view.
func (v View) Get(path string) (client.Entry, bool) {
	if v.tree == nil {
		return client.Entry{}, false
	}
	p, ok := v.tree.Get(nodeAt{path: path})
	return p.entry(), ok
}

// Children returns an iterator over the children of path, sorted by name. It is empty if the node
// does not exist.
func (v View) Children(path string) iter.Seq[client.Entry] {
	prefix := nodepath.Join(path, "")
	return func(yield func(client.Entry) bool) {
		if v.tree == nil {
			return
		}
		nodes := v.tree.Iter()
		for more := nodes.Seek(seekAfter(prefix)); more; {
			p := nodes.Item()
			if !strings.HasPrefix(p.path, prefix) || !yield(p.entry()) {
				return
			}
			if p.node.Stat.NumChildren == 0 {
				more = nodes.Next()
			} else {
				more = nodes.Seek(seekAfter(p.path))
			}
		}
	}
}

// All returns an iterator over all nodes in preorder, with siblings sorted by name.
func (v View) All() iter.Seq[client.Entry] {
	return func(yield func(client.Entry) bool) {
		if v.tree != nil {
			v.tree.Scan(func(p nodeAt) bool { return yield(p.entry()) })
		}
	}
}

// seekAfter returns the search key directly after path and all nodes below it.
func seekAfter(path string) nodeAt { return nodeAt{path: path + "\x00"} }
