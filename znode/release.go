package znode

import (
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// These values are part of feature level 9.
const (
	// releaseNodesMax limits the nodes that one [Tree.Release] call rewrites, so that the call
	// takes at most about 20 ms.
	releaseNodesMax = 10_000
)

// Stamps holds the zxids and TTL ages that [Tree.Release] assigns to a range of nodes. Each
// node's entry, its stamp, is a [DeltaStamp] derived from the node in the source cluster.
type Stamps struct {
	ByPath map[string]*Delta // zxids are local to this cluster; nil if there are no stamps
	To     string            // the first path after the range, or "" for the end of the subtree
}

// Release is the tree's part of promoting a standby. It turns the nodes that [Tree.Replicate] wrote
// in the subtree at root into ordinary nodes, starting at the path from. Their lifetimes restart,
// except for jobs' delays since [feature.AgedDelays], and their counters advance by gap.
// Since [feature.Breaks], their zxids are also set to txn.Zxid,
// because the source cluster may have used their old zxids for other transactions. If there are
// stamps, Release ends at stamps.To, and takes zxids and the ages of TTL nodes from them. A TTL
// node without a stamp has then expired in the source. Nodes keep their [Origin], and leases still
// do not expire, until [Tree.Adopt].
func (t *Tree) Release(txn Txn, root, from string, gap int64, stamps Stamps) Replicated {
	p := replicator{Tree: t, txn: txn}
	var nodes []*Node
	t.WalkFrom(root, from, func(n *Node) bool {
		if len(nodes) == releaseNodesMax || stamps.To != "" && ComparePaths(n.at.path, stamps.To) >= 0 {
			p.Unfinished = n.at.path
			return false
		}
		nodes = append(nodes, n)
		return true
	})
	for _, old := range nodes {
		n := *old
		txn.skipCounters(&n, gap)
		switch isLease := n.Origin().DeadlineMS != 0; {
		case isLease && stamps.ByPath != nil && stamps.ByPath[n.at.path] == nil:
			n.setOrigin(Origin{DeadlineMS: endedMS})
		case isLease && stamps.ByPath != nil:
			n.setOrigin(Origin{DeadlineMS: max(txn.ClockMS+n.extra.ttlMS-stamps.ageMS(old), 1)})
		case stamps.ByPath == nil && old.isDelay() && txn.Rules.Has(feature.AgedDelays):
			txn.ageDelay(&n)
		case !isLease && n.Kind().Expires():
			x := *n.extra
			x.touchMS = txn.ClockMS - stamps.ageMS(old)
			n.extra = &x
		}
		if n.Kind() == Container && old.rare().role == 0 && txn.Rules.Has(feature.Roles) {
			n.setRole(t.inferRole(old))
		}
		if d := stamps.ByPath[n.at.path]; d != nil {
			n.renumber(d.Czxid)
			n.mzxid = d.Mzxid
			n.setChildren(d.Pzxid, n.Created(), n.children())
		} else if txn.Rules.Has(feature.Breaks) {
			n.renumber(txn.Zxid)
		} else if !n.Kind().Expires() && n.Created() == old.Created() {
			continue
		}
		n.hash = n.contentHash() + n.metaHash()
		t.do(step{old: old, new: &n})
	}
	return p.finish()
}

func (s Stamps) ageMS(n *Node) int64 {
	if s.ByPath == nil {
		return 0
	}
	ttlMS := n.rare().ttlMS
	if d := s.ByPath[n.at.path]; d != nil {
		return min(max(d.AgeMS, 0), ttlMS)
	}
	return ttlMS
}

func (n *Node) isDelay() bool { return n.isTTL() && layout.IsDelay(n.at.path) }

// ageDelay counts the wall clock time since the delay node n was written as part of its lifetime.
// That would be wrong for other TTL nodes, whose latest renewal may have been lost. n must not be in
// the tree yet.
func (txn *Txn) ageDelay(n *Node) {
	x := *n.extra
	x.touchMS = min(x.touchMS, txn.ClockMS-min(max(txn.TimeMS-n.mtimeMS, 0), x.ttlMS))
	n.extra = &x
}

// AgeDelays makes jobs' delays outside standbys account for the time in which the cluster clock was
// stopped. It reports no changes, so nothing may be watching the tree.
func (t *Tree) AgeDelays(txn Txn) {
	t.rewrite("/", func(n *Node) bool { return n.isDelay() && n.extra.touchMS != replicatedMS }, txn.ageDelay)
}

// SkipCounters adds gap to the versions and sequence counters of the selected nodes in the subtree
// at root. It reports no changes, so the tree must have no watchers.
func (t *Tree) SkipCounters(root string, gap int64, selected func(path string) bool) {
	var newest Txn
	t.rewrite(root, func(n *Node) bool { return selected(n.at.path) }, func(n *Node) { newest.skipCounters(n, gap) })
}

// skipCounters advances n's counters by gap, past any values that were issued by writes lost in a
// restore, recovery or promotion (H-4). n must not be in the tree yet.
func (txn *Txn) skipCounters(n *Node, gap int64) {
	x := *n.rare()
	if txn.skipsSequence(n) {
		x.created = min(x.created+gap, maxCounter)
	}
	survives := n.Kind() != Ephemeral || n.Lease() != 0 && txn.Rules.Has(feature.MovedLeases)
	if txn.Rules.Has(feature.Skips) && !txn.KeepsVersions && survives {
		n.version = min(n.version+gap, maxCounter)
		if x.acl != nil || x.aversion > 0 {
			x.aversion = min(x.aversion+gap, maxCounter)
		}
	}
	if x != *n.rare() {
		n.setExtra(x)
	}
}

// skipsSequence reports whether skipCounters may raise n's child counter. The counter must stay
// unchanged where it has a second meaning. In a container that has never had a child, a nonzero
// counter would make the container expire at once. In a queue item, the counter records the item's
// deliveries.
func (txn *Txn) skipsSequence(n *Node) bool {
	switch n.Kind() {
	case Ephemeral:
		return false
	case Container:
		return n.Created() > 0
	}
	if txn.Rules.Has(feature.Skips) {
		return !layout.IsPlainItem(layout.WithoutDelay(n.at.path))
	}
	return !txn.Rules.Has(feature.Breaks) || !layout.IsPlainItem(n.at.path)
}

// RenumberTTLNodes gives every TTL node the zxid z, so that guards on its earlier zxids fail. It
// reports no changes, so nothing may be watching the tree.
func (t *Tree) RenumberTTLNodes(z Zxid) {
	t.rewrite("/", func(n *Node) bool { return n.Kind() == TTL }, func(n *Node) { n.renumber(z) })
}

// rewrite replaces each selected node by a copy that change has modified.
func (t *Tree) rewrite(root string, selected func(*Node) bool, change func(*Node)) {
	var places []*place
	t.Walk(root, "", func(n *Node) bool {
		if selected(n) {
			places = append(places, n.at)
		}
		return true
	})
	t.rewriteAll(places, change)
}

func (t *Tree) rewriteAll(places []*place, change func(*Node)) {
	for _, at := range places {
		n := *at.node
		change(&n)
		n.hash = n.contentHash() + n.metaHash()
		t.do(step{old: at.node, new: &n})
		t.keep() // commit each node, so that the undo log does not retain the whole old tree
	}
}

// renumber sets all zxids of n, which must not be in the tree yet.
func (n *Node) renumber(z Zxid) {
	n.czxid, n.mzxid = z, z
	x := *n.rare()
	x.pzxid, x.seldom = z, newSeldom(0, n.Origin())
	n.setExtra(x)
}
