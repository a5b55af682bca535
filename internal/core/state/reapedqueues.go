package state

import (
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// reapedPathsMax is the number of paths in one generation of reapedQueues. Each queue takes two
	// paths, so about 16,000 queues are remembered, in about 1 MB. The value is part of feature
	// level 14.
	reapedPathsMax = 1 << 15

	reapedFields = 3 // fields in a snapshot record, including the section number
)

// reapedQueues remembers the paths of empty queues that the server recently deleted, so that a
// client's first delete of such a queue still succeeds. It is used only at feature level 14.
type reapedQueues struct {
	generations [2]map[uint64]bool // hashes of paths; the older is dropped when the newer is full
	digest      uint64             // the sum of all hashes
}

func (q *reapedQueues) insert(generation uint8, hash uint64) {
	if q.generations[generation] == nil {
		q.generations[generation] = map[uint64]bool{}
	}
	q.generations[generation][hash] = true
	q.digest += hash
}

func (q *reapedQueues) add(path string) {
	q.remove(path)
	if len(q.generations[0]) >= reapedPathsMax {
		for hash := range q.generations[1] {
			q.digest -= hash
		}
		q.generations = [2]map[uint64]bool{nil, q.generations[0]}
	}
	q.insert(0, xxhash.Sum64String(path))
}

// Contains reports whether path is remembered.
func (q *reapedQueues) Contains(path string) bool {
	hash := xxhash.Sum64String(path)
	return q.generations[0][hash] || q.generations[1][hash]
}

func (q *reapedQueues) remove(path string) {
	if q.Contains(path) {
		hash := xxhash.Sum64String(path)
		delete(q.generations[0], hash)
		delete(q.generations[1], hash)
		q.digest -= hash
	}
}

// removeDeleted forgets the paths of the nodes that a transaction has deleted, so that a second
// delete fails.
func (q *reapedQueues) removeDeleted(changes []znode.Change) {
	if len(q.generations[0]) == 0 && len(q.generations[1]) == 0 {
		return
	}
	for i := range changes {
		if changes[i].Type == znode.Deleted {
			q.remove(changes[i].Path)
		}
	}
}

func (q *reapedQueues) clone() reapedQueues {
	return reapedQueues{[2]map[uint64]bool{maps.Clone(q.generations[0]), maps.Clone(q.generations[1])}, q.digest}
}

func (q *reapedQueues) write(out *chunkWriter) {
	for generation, hashes := range q.generations {
		for _, hash := range slices.Sorted(maps.Keys(hashes)) {
			b := wire.AppendUint(out.begin(reapedFields, sectionReaped), uint64(generation))
			out.end(wire.AppendUint(b, hash))
		}
	}
}

func (q *reapedQueues) decode(d *wire.Decoder) {
	generation, hash := d.Uint8(), d.Uint()
	if int(generation) >= len(q.generations) {
		d.Fail("invalid generation of reaped queues")
		return
	}
	q.insert(generation, hash)
}

// recordReaped remembers n, which has just been reaped, if it may have held a queue's items. It
// also remembers the containers above it, which may be reaped next.
func (s *State) recordReaped(n *znode.Node) {
	if s.level != feature.Recipes || n.Created() == 0 || !layout.MayHoldItems(n.Path()) {
		return
	}
	for n.Kind() == znode.Container {
		s.reapedQueues.add(n.Path())
		n = s.tree.Get(nodepath.Parent(n.Path()))
	}
}

// deleteReaped is called when ops have failed with CodeNoNode. If the missing node was a reaped
// queue, it applies ops again, this time letting deletes of such queues succeed. It returns the
// remaining error, if any.
func (s *State) deleteReaped(txn znode.Txn, ops []znode.Op, failed *znode.Error) *znode.Error {
	if txn.ZooKeeper || !s.reapedQueues.Contains(failed.Path) {
		return failed
	}
	txn.Reaped = &s.reapedQueues
	s.results, s.changes, failed = s.tree.Apply(txn, ops, s.results[:0], s.changes)
	for _, r := range s.results {
		if r.Kind == znode.OpDelete || r.Kind == znode.OpDeleteTree {
			s.reapedQueues.remove(r.Path)
		}
	}
	return failed
}
