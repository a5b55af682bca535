package znode

import "github.com/coxswain-io/coxswain/internal/layout"

// Since feature level 14, the tree numbers the items of all queues, so a queue needs no node to
// remember its IDs. A number reads like a Unix time in nanoseconds, and has two parts:
//
//	180000000012300 4711
//	tick            cluster
//
// The tick is the proposer's wall clock, or one more than the previous tick if that is higher. So a
// cluster's numbers increase whatever its clocks do, and no write can do more than use up one each.
//
// A copy of the data cannot know all numbers that the original has issued: a backup or a standby
// misses the latest, and an export has no trace of finished queues. The clock takes the copy past
// them. If a clock is wrong, the last digits still separate all but one in 10,000 pairs of clusters.
//
// These values are part of feature level 14.
const (
	itemTicksPerMS = 100 // more items than a cluster can sustain, so that ticks stay near the clock
	itemClusters   = 10_000
)

// ItemNumbering is what a transaction needs to number queue items. With the zero value, they are
// numbered like other sequential nodes.
type ItemNumbering struct {
	TimeMS  int64  // between the years 2002 and 2261, so that all numbers have 19 digits
	Cluster uint64 // random bits of the cluster's identity
}

// ItemTick returns the tick of the latest queue item, or 0. It does not follow from the nodes, so a
// snapshot must include it.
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

// addsItem reports whether a sequential create is a queue's put. Producers of every release ask for
// containers, but an operator may have created a persistent parent for its ACL.
func addsItem(op *Op, parent *Node) bool {
	inQueue := parent.Kind() == Container || op.Flags&CreateContainers != 0
	return inQueue && op.Mode.Kind() == Persistent && layout.IsItemPrefix(op.Path)
}
