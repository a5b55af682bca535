package znode

import (
	"cmp"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/sorted"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// errorEvictionsMax limits the error records that a transaction evicts for one limit, and thus the
// cost of a write that is rejected anyway. The value is part of feature level 16.
const errorEvictionsMax = 4096

// errorRecords indexes the nodes that hold the errors of queue items. Workers create them by
// themselves, so they may use only space that nothing else needs.
type errorRecords struct {
	paths sorted.Set[string]
	bytes int64 // their footprint
}

func newErrorRecords() errorRecords { return errorRecords{paths: sorted.New(cmp.Less[string])} }

// isLeafIn reports whether n is a childless TTL node whose parent has the given name. n may be nil.
func (n *Node) isLeafIn(name string) bool {
	return n.isTTL() && n.children() == 0 && nodepath.Name(nodepath.Parent(n.at.path)) == name
}

// isErrorRecord reports whether n, which may be nil, is QUEUE/.errors/NAME for an item's name.
func (n *Node) isErrorRecord() bool {
	return n.isLeafIn(layout.ErrorsName) && layout.IsDeliverable("/"+layout.ItemsName+"/"+n.Name())
}

// move updates the index when node version old is replaced by next. Either may be nil.
func (r *errorRecords) move(old, next *Node) {
	if old.isErrorRecord() {
		r.paths.Delete(old.at.path)
		r.bytes -= NodeFootprint(old.at.path, old.data.len())
	}
	if next.isErrorRecord() {
		r.paths.Set(next.at.path)
		r.bytes += NodeFootprint(next.at.path, next.data.len())
	}
}

// evictableBytes estimates from above the footprint that evictions can free for txn.
func (t *Tree) evictableBytes(txn *Txn) int64 {
	if !txn.Rules.Has(feature.SpareErrors) {
		return t.evictable.bytesMax
	}
	return t.evictable.bytesMax + t.errorRecords.bytes
}

// evictAndCheck is like [Tree.makeSpace], but then also evicts error records. It does so as soon as
// the transaction exceeds a quota, even within the headroom, so that records never occupy headroom
// that a worker needs. A mirror's transactions do not use it, because the source evicts for them.
func (t *Tree) evictAndCheck(txn *Txn, changes []Change, check func() *Error) ([]Change, *Error) {
	changes, err := t.makeSpace(txn, changes, check)
	if t.errorRecords.paths.Len() == 0 || !txn.Rules.Has(feature.SpareErrors) {
		return changes, err
	}
	evictBelow := func(root string, n int, isFull func() bool) (evicted int) {
		for ; evicted < n && isFull(); evicted++ {
			record := t.firstErrorRecord(txn, root)
			if record == nil {
				break
			}
			changes = t.evict(txn, changes, record)
		}
		return evicted
	}
	recheck := func() {
		t.overdrawn = nil
		err = check()
	}
	for _, q := range slices.Clone(t.quotas.charged) {
		if q.growsBeyondLimit() && evictBelow(q.Path, errorEvictionsMax, q.isBeyondLimit) > 0 {
			recheck()
		}
	}
	lacksSpace := func() bool { return err != nil && err.Code == CodeNoSpace }
	// check is linear in the transaction's size, so the batches double.
	for batch := 1; batch < errorEvictionsMax && evictBelow("/", batch, lacksSpace) > 0; batch *= 2 {
		recheck()
	}
	return changes, err
}

// firstErrorRecord returns the first record below root that txn has not written, or nil.
func (t *Tree) firstErrorRecord(txn *Txn, root string) (first *Node) {
	prefix := nodepath.Join(root, "")
	sorted.Ascend(t.errorRecords.paths, prefix, func(path string) bool {
		if !strings.HasPrefix(path, prefix) {
			return false
		}
		if n := t.Get(path); n.mzxid != txn.Zxid {
			first = n
		}
		return first == nil
	})
	return first
}

func (g gauge) isBeyondLimit() bool { return g.hard > 0 && g.used > g.hard }

func (q *quota) isBeyondLimit() bool {
	gauges := q.gauges()
	return slices.ContainsFunc(gauges[:], gauge.isBeyondLimit)
}

// growsBeyondLimit reports whether the transaction in progress adds to a usage that is then above
// its hard limit.
func (q *quota) growsBeyondLimit() bool {
	gauges := q.gauges()
	return slices.ContainsFunc(gauges[:], func(g gauge) bool { return g.used > g.before && g.isBeyondLimit() })
}
