package znode

import (
	"cmp"
	"iter"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/sorted"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// This file implements the tree's support for recipes.Queue. An item's children are claim or delay
// nodes, and the item is ready while it has none. A delayed item is always a new node with exactly
// one delay node, its first child.

// hasBecomeDue reports whether n is a delayed item whose delay has ended, and that has not been
// claimed since.
func (n *Node) hasBecomeDue() bool {
	path := n.at.path
	return n.Created() == 1 && n.children() == 0 && layout.IsDeliverable(path) && layout.WithoutDelay(path) != path
}

// availableSince returns the transaction that first made the item n ready.
func (n *Node) availableSince() Zxid {
	if n.hasBecomeDue() {
		return n.pzxid()
	}
	return max(n.czxid, n.rare().seldom.get().dueZxid)
}

// keepPlace prepares n for a new child and returns the version of n to use as the parent. It
// changes only a delayed queue item that has become due. Such an item is ordered in its queue by
// its pzxid, the zxid at which its delay node was deleted. Creating a claim below the item
// overwrites the pzxid, so keepPlace first saves it in dueZxid. The item then keeps its position if
// the claim is released.
func (t *Tree) keepPlace(txn *Txn, n *Node) *Node {
	if !txn.Rules.Has(feature.QueuePlaces) || !n.hasBecomeDue() {
		return n
	}
	next, x := *n, *n.extra
	x.seldom = newSeldom(n.pzxid(), n.Origin())
	next.extra = &x
	next.hash = n.hash - n.metaHash() + next.metaHash()
	t.do(step{old: n, new: &next})
	return &next
}

// readyItems indexes the ready items of all queues in the order of delivery.
type readyItems struct {
	set  sorted.Set[readyItem]
	gone pinned
}

type readyItem struct {
	queue    string // the path of the parent
	priority string // such as "500-"; the whole name if it has another form
	since    Zxid
	at       *place
}

func newReadyItems() readyItems {
	return readyItems{set: sorted.New(func(a, b readyItem) bool {
		order := cmp.Or(strings.Compare(a.queue, b.queue), strings.Compare(a.priority, b.priority), cmp.Compare(a.since, b.since))
		return order < 0 || order == 0 && before(a.at, b.at)
	})}
}

func readyItemOf(n *Node) readyItem {
	item := readyItem{queue: nodepath.Parent(n.at.path), priority: n.Name(), since: n.availableSince(), at: n.at}
	if layout.IsPlainItem(layout.WithoutDelay(n.at.path)) {
		item.priority = item.priority[:layout.PriorityDigits+len("-")]
	}
	return item
}

// move updates the index when node version old is replaced by next. Either may be nil.
func (r *readyItems) move(old, next *Node) {
	if !layout.IsDeliverable(cmp.Or(old, next).at.path) {
		return
	}
	if old != nil && old.children() == 0 {
		r.set.Delete(readyItemOf(old))
	}
	if next == nil {
		unpin(r.set, &r.gone, old)
	} else if next.children() == 0 {
		r.set.Set(readyItemOf(next))
	}
}

// ReadyItems iterates over the childless queue items directly below parent, by priority and then in
// the order in which they became available. Its cost does not depend on the other items.
func (t *Tree) ReadyItems(parent string) iter.Seq[*Node] {
	return func(yield func(*Node) bool) {
		sorted.Ascend(t.ready.set, readyItem{queue: parent}, func(item readyItem) bool {
			return item.queue == parent && yield(item.at.node)
		})
	}
}
