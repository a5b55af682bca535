package znode

import (
	"cmp"
	"math"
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

// resultQueuesMax is how many queues an eviction compares to find the oldest result, which bounds its
// cost. The value is part of feature level 17.
const resultQueuesMax = 32

// spareRecords indexes the nodes that hold the errors, or the results, of queue items. They may use
// only space that nothing else needs.
type spareRecords struct {
	parent string // the name of the records' parents
	set    sorted.Set[spareRecord]
	bytes  int64 // their footprint
}

// A spareRecord is an entry of [spareRecords]. The oldest record of a group is evicted first. A
// queue's results form one group, whereas each error is its own, so that errors go in path order.
type spareRecord struct {
	group string // a prefix of path
	mzxid Zxid
	path  string
}

func newSpareRecords(parent string) spareRecords {
	return spareRecords{parent: parent, set: sorted.New(func(a, b spareRecord) bool {
		return cmp.Or(strings.Compare(a.group, b.group), cmp.Compare(a.mzxid, b.mzxid), strings.Compare(a.path, b.path)) < 0
	})}
}

func (r *spareRecords) entry(n *Node) spareRecord {
	group := n.at.path
	if r.parent == layout.ResultsName {
		group = strings.TrimSuffix(group, n.Name())
	}
	return spareRecord{group, n.mzxid, n.at.path}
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
		r.set.Delete(r.entry(old))
		r.bytes -= NodeFootprint(old.at.path, old.data.len())
	}
	if next.isRecordIn(r.parent) {
		r.set.Set(r.entry(next))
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
	hasResults := t.results.set.Len() > 0 && txn.Rules.Has(feature.JobResults)
	hasErrors := t.errorRecords.set.Len() > 0 && txn.Rules.Has(feature.SpareErrors)
	if !hasResults && !hasErrors {
		return changes, err
	}
	hasErrors = hasErrors && !slices.ContainsFunc(ops, createsResult)
	evictBelow := func(records *spareRecords, root string, n int, isFull func() bool) (evicted int) {
		for ; evicted < n && isFull(); evicted++ {
			record := t.nextEvicted(txn, records, root)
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

// nextEvicted returns the record below root to evict next, or nil. It spares those that txn has written.
func (t *Tree) nextEvicted(txn *Txn, records *spareRecords, root string) *Node {
	groups := 1
	if records.parent == layout.ResultsName {
		groups = resultQueuesMax
	}
	prefix := nodepath.Join(root, "")
	var oldest spareRecord
	for from := (spareRecord{group: prefix}); groups > 0; groups-- {
		var first spareRecord
		sorted.Ascend(records.set, from, func(r spareRecord) bool {
			if r.mzxid != txn.Zxid {
				first = r
			}
			return first.path == ""
		})
		if !strings.HasPrefix(first.group, prefix) {
			break
		}
		if oldest.path == "" || first.mzxid < oldest.mzxid {
			oldest = first
		}
		from = spareRecord{group: first.group, mzxid: math.MaxUint64}
	}
	return t.Get(oldest.path)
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
