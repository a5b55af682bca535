package znode

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// Snapshot is a point-in-time view of the tree, read shard by shard while writes continue. Nodes
// are immutable, so the snapshot only saves pointers to nodes that are replaced before their shard
// is read, and finds the rest in the tree. Each write during a snapshot costs one extra map entry.
//
// Only one goroutine may read a snapshot. Call Close to release the old node versions.
type Snapshot struct {
	tree      *Tree
	cuts      [shardCount]cut
	count     int64
	dataBytes int64
	digest    uint64
	sorted    []named // scratch space for Sort
	paths     []byte  // scratch space for Sort
}

// cut is one shard of a snapshot.
type cut struct {
	// before maps each path written since the snapshot was opened to its original node, or to nil
	// if there was none. It is maintained until the shard is read.
	before map[string]*Node

	taken bool // the shard has been read into nodes, and before is nil
	nodes []*Node
}

// Snapshot opens a snapshot of the tree as it is now, in constant time. Several may be open;
// each makes writes a little slower. The caller holds the exclusive lock.
func (t *Tree) Snapshot() *Snapshot {
	s := &Snapshot{tree: t, count: t.count, dataBytes: t.dataBytes, digest: t.digest}
	t.snapshots = append(t.snapshots, s)
	return s
}

// save records old, the node at path, before it is replaced. old is nil for a create.
func (s *Snapshot) save(path string, old *Node) {
	c := &s.cuts[shardOf(path)]
	if c.taken {
		return
	}
	if _, saved := c.before[path]; saved {
		return
	}
	if c.before == nil {
		c.before = make(map[string]*Node)
	}
	c.before[path] = old
}

// Shards returns the number of shards, which is the same for all trees.
func (s *Snapshot) Shards() int { return shardCount }

// Shard returns the nodes in shard i, which may include the root, in no particular order. It copies
// about 1/256 of the tree's node pointers, and the caller must hold the tree's lock, shared or
// exclusive. Later calls return the same slice, which only [Snapshot.Sort] modifies. Shard panics
// after Close.
func (s *Snapshot) Shard(i int) []*Node {
	if s.tree == nil {
		panic("znode: Shard of a snapshot that was closed")
	}
	c := &s.cuts[i]
	if c.taken {
		return c.nodes
	}
	// Compare pointers, because comparing paths would read the memory of every node.
	written := make(map[*Node]struct{}, len(c.before))
	for path := range c.before {
		if n := s.tree.Get(path); n != nil {
			written[n] = struct{}{}
		}
	}
	nodes := make([]*Node, 0, s.tree.index.len(i)+len(c.before))
	for n := range s.tree.index.shard(i) {
		if _, ok := written[n]; !ok {
			nodes = append(nodes, n)
		}
	}
	for _, n := range c.before {
		if n != nil {
			nodes = append(nodes, n)
		}
	}
	*c = cut{taken: true, nodes: nodes}
	return nodes
}

// Sort sorts the slice that Shard(i) has returned by path, bytewise, and returns it. It needs
// no lock, so writers do not wait for it.
func (s *Snapshot) Sort(i int) []*Node {
	nodes := s.cuts[i].nodes
	s.sorted, s.paths = s.sorted[:0], s.paths[:0]
	size := 0
	for _, n := range nodes {
		size += len(n.at.path)
	}
	s.paths = slices.Grow(s.paths, size)
	for _, n := range nodes {
		s.paths = append(s.paths, n.at.path...)
		s.sorted = append(s.sorted, named{s.paths[len(s.paths)-len(n.at.path):], n})
	}
	slices.SortFunc(s.sorted, func(a, b named) int { return bytes.Compare(a.path, b.path) })
	for i := range s.sorted {
		nodes[i] = s.sorted[i].node
	}
	return nodes
}

// Release frees shard i after it was read. It needs no lock. The shard cannot be read again.
func (s *Snapshot) Release(i int) { s.cuts[i].nodes = nil }

// named is a node with a copy of its path. The copies are adjacent in memory, whereas comparing the
// paths themselves would miss the CPU caches.
type named struct {
	path []byte
	node *Node
}

// CompareStored compares paths in snapshot order: by shard, then bytewise. The order is the same in
// all releases, so two snapshots can be compared as streams.
func CompareStored(a, b string) int {
	return cmp.Or(cmp.Compare(shardOf(a), shardOf(b)), strings.Compare(a, b))
}

// Len returns the number of nodes in the snapshot, excluding the root.
func (s *Snapshot) Len() int64 { return s.count - 1 }

// DataBytes returns the sum of the lengths of all data in the snapshot.
func (s *Snapshot) DataBytes() int64 { return s.dataBytes }

// Digest returns the tree's digest as of the snapshot.
func (s *Snapshot) Digest() uint64 { return s.digest }

// Close ends the snapshot and frees the old versions of nodes. Slices that Shard has returned
// stay valid. The caller holds the exclusive lock. Closing twice is allowed.
func (s *Snapshot) Close() {
	if s.tree == nil {
		return
	}
	t := s.tree
	t.snapshots = slices.DeleteFunc(t.snapshots, func(o *Snapshot) bool { return o == s })
	s.tree = nil
}
