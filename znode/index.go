package znode

import (
	"iter"

	"github.com/cespare/xxhash/v2"
)

// index finds the current version of a node by its path.
//
// The garbage collector follows every pointer, and following them in hash order would nearly always
// miss the cache. The maps therefore hold slot numbers instead. Slots are assigned in creation
// order, which roughly matches the order of the nodes in memory.
type index struct {
	shards [shardCount]shard
	slots  []*[slotChunk]*Node
	used   uint32   // number of slots ever allocated
	free   []uint32 // slots available for reuse
}

// shard indexes the nodes whose paths hash to it.
type shard struct {
	slots map[uint32]uint32 // slot numbers, keyed by the high 32 bits of the path hash
	twins map[string]*Node  // nodes with colliding keys: about 1 in 200,000 at 10 million nodes
}

func newIndex() index {
	var x index
	for i := range x.shards {
		x.shards[i].slots = make(map[uint32]uint32)
	}
	return x
}

// hashOf returns the hash of a path. It is the same in all releases, because the order of snapshots
// depends on it.
func hashOf(path string) uint64 { return xxhash.Sum64String(path) }

// shardOf returns the index of the shard that holds path.
func shardOf(path string) int { return int(hashOf(path) & (shardCount - 1)) }

// locate returns the shard that holds path, and its key there.
func (x *index) locate(path string) (*shard, uint32) {
	hash := hashOf(path)
	return &x.shards[hash&(shardCount-1)], uint32(hash >> 32)
}

func (x *index) slot(i uint32) **Node { return &x.slots[i/slotChunk][i%slotChunk] }

// get returns the node at path, or nil.
func (x *index) get(path string) *Node {
	s, key := x.locate(path)
	if i, ok := s.slots[key]; ok {
		if n := *x.slot(i); n.at.path == path {
			return n
		}
	}
	if s.twins == nil {
		return nil
	}
	return s.twins[path]
}

// add adds n and reports true, unless its path is in the index already.
func (x *index) add(n *Node) bool {
	s, key := x.locate(n.at.path)
	if _, taken := s.slots[key]; taken || s.twins[n.at.path] != nil {
		if x.get(n.at.path) != nil {
			return false
		}
		if s.twins == nil {
			s.twins = make(map[string]*Node)
		}
		s.twins[n.at.path] = n
		return true
	}
	var i uint32
	if last := len(x.free) - 1; last >= 0 {
		i, x.free = x.free[last], x.free[:last]
	} else {
		i = x.used
		x.used++
		if i%slotChunk == 0 {
			x.slots = append(x.slots, new([slotChunk]*Node))
		}
	}
	*x.slot(i) = n
	s.slots[key] = i
	return true
}

// replace replaces the previous version of n, which must be in the index.
func (x *index) replace(n *Node) {
	s, key := x.locate(n.at.path)
	if _, twin := s.twins[n.at.path]; twin {
		s.twins[n.at.path] = n
		return
	}
	*x.slot(s.slots[key]) = n
}

// remove removes the node at path, which must be in the index.
func (x *index) remove(path string) {
	s, key := x.locate(path)
	if _, twin := s.twins[path]; twin {
		delete(s.twins, path)
		return
	}
	i := s.slots[key]
	delete(s.slots, key)
	*x.slot(i) = nil
	x.free = append(x.free, i)
}

// len returns the number of nodes in shard i.
func (x *index) len(i int) int { return len(x.shards[i].slots) + len(x.shards[i].twins) }

// shard visits the nodes in shard i, in no particular order.
func (x *index) shard(i int) iter.Seq[*Node] {
	return func(visit func(*Node) bool) {
		for _, at := range x.shards[i].slots {
			if !visit(*x.slot(at)) {
				return
			}
		}
		for _, n := range x.shards[i].twins {
			if !visit(n) {
				return
			}
		}
	}
}
