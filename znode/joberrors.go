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

// recordEvictionsMax limits the records of each kind that a transaction evicts for one limit, and
// thus the cost of a write that is rejected anyway. The value is part of feature level 16.
const recordEvictionsMax = 4096

// spareRecords indexes the nodes that hold the errors, or the results, of queue items. They may use
// only space that nothing else needs.
type spareRecords struct {
	parent string // the name of the records' parents
	paths  sorted.Set[string]
	bytes  int64 // their footprint
}

func newSpareRecords(parent string) spareRecords {
	return spareRecords{parent: parent, paths: sorted.New(cmp.Less[string])}
}

// isLeafIn reports whether n is a childless TTL node whose parent has the given name. n may be nil.
func (n *Node) isLeafIn(name string) bool {
	return n.isTTL() && n.children() == 0 && nodepath.Name(nodepath.Parent(n.at.path)) == name
}

// isRecordIn reports whether n, which may be nil, is QUEUE/parent/NAME for an item's name.
func (n *Node) isRecordIn(parent string) bool {
	return n.isLeafIn(parent) && layout.IsDeliverable("/"+layout.ItemsName+"/"+n.Name())
}

// move updates the index when node version old is replaced by next. Either may be nil.
func (r *spareRecords) move(old, next *Node) {
	if old.isRecordIn(r.parent) {
		r.paths.Delete(old.at.path)
		r.bytes -= NodeFootprint(old.at.path, old.data.len())
	}
	if next.isRecordIn(r.parent) {
		r.paths.Set(next.at.path)
		r.bytes += NodeFootprint(next.at.path, next.data.len())
	}
}

// evictableBytes estimates from above the footprint that evictions can free for txn.
func (t *Tree) evictableBytes(txn *Txn) int64 {
	bytes := t.evictable.bytesMax
	if txn.Rules.Has(feature.SpareErrors) {
		bytes += t.errorRecords.bytes
	}
	if txn.Rules.Has(feature.JobResults) {
		bytes += t.results.bytes
	}
	return bytes
}

// evictAndCheck is like [Tree.makeSpace], but then also evicts results, and after those error
// records. It does so as soon as the transaction exceeds a quota, even within the headroom, so that
// records never occupy headroom that a worker needs. A transaction that stores a result evicts no
// error. A mirror's transactions do not use it, because the source evicts for them.
func (t *Tree) evictAndCheck(txn *Txn, ops []Op, changes []Change, check func() *Error) ([]Change, *Error) {
	changes, err := t.makeSpace(txn, changes, check)
	hasResults := t.results.paths.Len() > 0 && txn.Rules.Has(feature.JobResults)
	hasErrors := t.errorRecords.paths.Len() > 0 && txn.Rules.Has(feature.SpareErrors)
	if !hasResults && !hasErrors {
		return changes, err
	}
	hasErrors = hasErrors && !slices.ContainsFunc(ops, createsResult)
	evictBelow := func(records *spareRecords, root string, n int, isFull func() bool) (evicted int) {
		for ; evicted < n && isFull(); evicted++ {
			record := t.firstRecord(txn, records, root)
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
	lacksSpace := func() bool { return err != nil && err.Code == CodeNoSpace }
	evictAll := func(records *spareRecords) (reachedMax bool) {
		for _, q := range slices.Clone(t.quotas.charged) {
			if !q.growsBeyondLimit() {
				continue
			}
			if evicted := evictBelow(records, q.Path, recordEvictionsMax, q.isBeyondLimit); evicted > 0 {
				reachedMax = reachedMax || evicted == recordEvictionsMax
				recheck()
			}
		}
		// check is linear in the transaction's size, so the batches double.
		for batch := 1; batch < recordEvictionsMax && evictBelow(records, "/", batch, lacksSpace) > 0; batch *= 2 {
			recheck()
		}
		return reachedMax
	}
	// While results remain for the next write to evict, errors go only to prevent a rejection.
	resultsRemain := hasResults && evictAll(&t.results)
	if hasErrors && (!resultsRemain || err != nil) {
		evictAll(&t.errorRecords)
	}
	return changes, err
}

// firstRecord returns the first of the records below root that txn has not written, or nil.
func (t *Tree) firstRecord(txn *Txn, records *spareRecords, root string) (first *Node) {
	prefix := nodepath.Join(root, "")
	sorted.Ascend(records.paths, prefix, func(path string) bool {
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
