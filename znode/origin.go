package znode

import "slices"

// An Origin is what a standby knows about an etcd key or lease in its source cluster, since feature
// level 16. It is zero for all other nodes, and after [Tree.Adopt].
type Origin struct {
	Czxid, Mzxid Zxid  // a key's revisions in the source
	DeadlineMS   int64 // when a lease expires in the source, on this cluster's clock
}

// endedMS is the deadline of a lease that has ended in the source.
const endedMS = -1

// Origin returns the origin of n, which may be nil.
func (n *Node) Origin() Origin {
	if n == nil {
		return Origin{}
	}
	return n.rare().seldom.get().origin
}

// setOrigin sets the origin of n, which must not be in the tree yet.
func (n *Node) setOrigin(o Origin) {
	x := *n.rare()
	x.seldom = newSeldom(x.seldom.get().dueZxid, o)
	n.setExtra(x)
}

func (n *Node) hasOrigin() bool {
	return n != nil && n.rare().seldom != nil && n.extra.seldom.origin != Origin{}
}

// countOrigins updates t.withOrigin when version old of a node is replaced by next. Either may be nil.
func (t *Tree) countOrigins(old, next *Node) {
	if old.hasOrigin() {
		t.withOrigin--
	}
	if next.hasOrigin() {
		t.withOrigin++
	}
}

// fits reports whether a node with the record r can have the origin o.
func (o Origin) fits(r *Record) bool {
	if o.DeadlineMS != 0 {
		return o.DeadlineMS >= endedMS && o.Czxid == 0 && o.Mzxid == 0 && r.Kind == TTL && r.NumChildren == 0
	}
	return o == Origin{} || o.Czxid > 0 && o.Czxid <= o.Mzxid && (r.Kind == Persistent || r.Leased)
}

// Adopt completes the promotion of the etcd keys and leases in the subtree at root, after
// [Tree.Release]. It replaces each lease as [Tree.ReplaceLease] does, and deletes the keys whose
// lease was never copied. If reorder is set, the keys get revisions from txn.Zxid onward, in the order
// of their revisions in the source. Adopt returns the highest zxid that it may have used. It reports
// no changes, because a promotion interrupts all watches.
func (t *Tree) Adopt(txn Txn, root string, reorder bool) Zxid {
	if t.withOrigin == 0 {
		return txn.Zxid
	}
	var leases, orphans []*place
	var revisions []Zxid
	t.Walk(root, "", func(n *Node) bool {
		switch o := n.Origin(); {
		case o.DeadlineMS != 0:
			leases = append(leases, n.at)
		case n.Lease() != 0 && t.Get(n.leasePath()) == nil:
			orphans = append(orphans, n.at)
		case o.Czxid != 0 && reorder:
			revisions = append(revisions, o.Czxid, o.Mzxid)
		}
		return true
	})
	t.unlink(&txn, nil, orphans...)
	t.keep()
	slices.Sort(revisions)
	revisions = slices.Compact(revisions)
	local := func(revision Zxid) Zxid {
		rank, _ := slices.BinarySearch(revisions, revision)
		return txn.Zxid + Zxid(rank)
	}
	t.rewrite(root, func(n *Node) bool { return n.Origin().Czxid != 0 }, func(n *Node) {
		if o := n.Origin(); reorder {
			n.renumber(local(o.Czxid))
			n.mzxid = local(o.Mzxid)
		}
		n.setOrigin(Origin{})
	})
	txn.Zxid += Zxid(len(revisions))
	clockMS := txn.ClockMS - int64(txn.SlackMS) // without the padding, so that no lease ends early
	for _, at := range leases {
		t.ReplaceLease(txn, at.node, at.node.Origin().DeadlineMS-clockMS)
	}
	return txn.Zxid
}

// origin returns the origin of the node that d writes at cluster time clockMS.
func (d *Delta) origin(clockMS int64) Origin {
	o := Origin{Czxid: d.Origin.Czxid, Mzxid: d.Origin.Mzxid}
	if d.LeftMS > 0 {
		o.DeadlineMS = clockMS + min(d.LeftMS, MaxTTLMS)
	}
	return o
}
