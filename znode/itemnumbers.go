package znode

import "github.com/coxswain-io/coxswain/internal/schema/layout"

// Since feature level 14, the tree issues the sequence numbers of all queue items from one counter.
// A queue therefore does not need to keep a node just to avoid reusing item IDs. An item number
// resembles a Unix time in nanoseconds, and has two parts:
//
//	180000000012300 4711
//	tick            cluster
//
// The tick is the proposer's wall clock in hundredths of a millisecond, or one more than the
// previous tick if that is higher. A cluster's item numbers therefore increase even if its clocks
// go backwards. Clients cannot make the counter jump, because each new item uses up only one tick.
//
// A cluster that starts from a copy of another cluster's data cannot know all numbers that the
// original has issued: a backup or a standby misses the latest items, and an export has no trace of
// finished queues. Because ticks follow the wall clock, the new cluster's numbers are still higher
// than the original's. If a clock is wrong, the ticks may repeat. The last four digits, which come
// from the cluster's identity, then keep the numbers distinct for all but one in 10,000 pairs of
// clusters.
//
// These values are part of feature level 14.
const (
	itemTicksPerMS = 100 // more items than a cluster can sustain, so that ticks stay near the clock
	itemClusters   = 10_000
)

// ItemNumbering is what a transaction needs to number queue items. With the zero value, items are
// numbered like other sequential nodes.
type ItemNumbering struct {
	TimeMS  int64  // between the years 2002 and 2261, so that all numbers have 19 digits
	Cluster uint64 // random bits of the cluster's identity
}

// ItemTick returns the tick of the latest queue item, or 0. The tick cannot be derived from the
// nodes, so a snapshot must include it.
func (t *Tree) ItemTick() int64 { return t.itemTick }

// SetItemTick restores the result of [Tree.ItemTick].
func (t *Tree) SetItemTick(tick int64) { t.itemTick = tick }

// nextSuffix issues the number for a sequential create below parent.
func (t *Tree) nextSuffix(txn *Txn, op *Op, parent *Node) int64 {
	if txn.Items == (ItemNumbering{}) || txn.ZooKeeper || !addsItem(op, parent) {
		return parent.Created()
	}
	t.spent.itemTick = max(t.itemTick+1, t.spent.itemTick+1, txn.Items.TimeMS*itemTicksPerMS)
	return t.spent.itemTick*itemClusters + int64(txn.Items.Cluster%itemClusters)
}

// addsItem reports whether a sequential create adds an item to a queue. Producers of every release
// set CreateContainers, so a queue's parent is normally a container. The flag alone is also
// accepted, because an operator may have created a persistent parent in order to give it an ACL.
func addsItem(op *Op, parent *Node) bool {
	inQueue := parent.Kind() == Container || op.Flags&CreateContainers != 0
	return inQueue && op.Mode.Kind() == Persistent && layout.IsItemPrefix(op.Path)
}
