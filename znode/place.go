package znode

import (
	"slices"
	"sort"
	"strings"

	"github.com/tidwall/btree"

	"github.com/coxswain-io/coxswain/internal/base/sorted"
)

// place is a node's identity from creation to deletion, shared by all its versions. Directories and
// ordered indexes point to places, so replacing a version does not require updating them.
type place struct {
	path string // immutable
	node *Node  // the current version, or the final one if deleted; guarded by the tree's lock
	dir  *dir   // the children; nil until the first one is created; guarded by the tree's lock
}

// dir is the directory of a node that has or had children. It is mutable and guarded by the tree's
// lock; readers that use a Node without the lock never access it.
type dir struct {
	up          *dir // the parent's directory; nil for the root
	children    places
	descendants int64 // children, their children, and so on
}

// add adds delta to the descendant counts of d and its ancestors.
func (d *dir) add(delta int64) {
	for ; d != nil; d = d.up {
		d.descendants += delta
	}
}

// places is a set of places ordered bytewise by path, which orders siblings by name. Small sets, as
// most directories and owners have, are stored in a sorted slice.
type places struct {
	few  []*place    // the elements, if many is nil
	many *manyPlaces // nil while there are at most fewMax
}

type manyPlaces struct {
	set  sorted.Set[*place]
	gone pinned
	hint btree.PathHint // position of the last removal; the next is often adjacent
}

func newManyPlaces(in []*place) *manyPlaces {
	many := &manyPlaces{set: sorted.New(before)}
	for _, p := range in {
		many.set.Load(p)
	}
	return many
}

func before(a, b *place) bool { return a.path < b.path }

func comparePath(p *place, path string) int { return strings.Compare(p.path, path) }

// ordered builds a set from a sorted slice of distinct places.
func ordered(in []*place) places {
	if len(in) <= fewMax {
		return places{few: slices.Clone(in)} // drops spare capacity, up to half of the slice
	}
	return places{many: newManyPlaces(in)}
}

// len returns the number of places.
func (s *places) len() int {
	if s.many != nil {
		return s.many.set.Len()
	}
	return len(s.few)
}

// all returns a copy of the places, in order.
func (s *places) all() []*place {
	if s.many != nil {
		return s.many.set.Items()
	}
	return slices.Clone(s.few)
}

// nodes returns the current nodes of s, which may be nil, in order.
func (s *places) nodes() []*Node {
	if s == nil {
		return nil
	}
	nodes := make([]*Node, 0, s.len())
	s.ascend("", func(p *place) bool {
		nodes = append(nodes, p.node)
		return true
	})
	return nodes
}

// rank returns the number of places whose path is less than path.
func (s *places) rank(path string) int {
	return sort.Search(s.len(), func(i int) bool { return s.at(i).path >= path })
}

// at returns the place of rank i.
func (s *places) at(i int) *place {
	if s.many == nil {
		return s.few[i]
	}
	p, _ := s.many.set.GetAt(i)
	return p
}

// insert adds p, whose path is not in the set.
func (s *places) insert(p *place) {
	if s.many == nil && len(s.few) < fewMax {
		i, _ := slices.BinarySearchFunc(s.few, p.path, comparePath)
		s.few = slices.Insert(s.few, i, p)
		return
	}
	if s.many == nil {
		s.few, s.many = nil, newManyPlaces(s.few)
	}
	// Load has a fast path for appending, which is the usual case for sequential names.
	s.many.set.Load(p)
}

// remove removes p, which must be in the set.
func (s *places) remove(p *place) {
	if s.many == nil {
		i, _ := slices.BinarySearchFunc(s.few, p.path, comparePath)
		s.few = slices.Delete(s.few, i, i+1)
		return
	}
	s.many.set.DeleteHint(p, &s.many.hint)
	if s.many.set.Len() <= fewMax/2 { // half, to avoid converting back and forth
		s.few, s.many = s.many.set.Items(), nil
	} else {
		unpin(s.many.set, &s.many.gone, p.node)
	}
}

// pinned is the size, in bytes, of the deleted nodes that a B-tree may still keep from being
// garbage collected. When a B-tree node splits, its two halves share one array. If one half later
// outgrows the array and is reallocated, its old items stay in the shared array, where they remain
// reachable even after they are deleted from the B-tree.
type pinned int64

// unpin records in gone that n was removed from set. Once the deleted nodes that set may keep
// reachable exceed pinnedBytesMax per remaining item, unpin rebuilds set to release them. This
// threshold keeps the amortized cost of rebuilding proportional to the deleted bytes.
func unpin[T any](set sorted.Set[T], gone *pinned, n *Node) {
	*gone += pinned(max(n.data.len()+n.metadata()-pinnedBytesMax, 0))
	if *gone <= pinned(set.Len()*pinnedBytesMax) {
		return
	}
	items := set.Items()
	set.Clear()
	for _, item := range items {
		set.Load(item)
	}
	*gone = 0
}

// ascend visits the places whose path is greater than after, in order, until visit returns false.
// It does not modify s, so concurrent readers may call it.
func (s *places) ascend(after string, visit func(*place) bool) {
	if s.many != nil {
		first := true // only the first place visited can equal after
		sorted.Ascend(s.many.set, &place{path: after}, func(p *place) bool {
			if first {
				first = false
				if p.path == after {
					return true
				}
			}
			return visit(p)
		})
		return
	}
	i, found := slices.BinarySearchFunc(s.few, after, comparePath)
	if found {
		i++
	}
	for ; i < len(s.few); i++ {
		if !visit(s.few[i]) {
			return
		}
	}
}
