package znode

import (
	"strings"

	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// These values are part of feature level 9.
const (
	// releaseNodesMax bounds the nodes that one [Tree.Release] rewrites, to about 20 ms.
	releaseNodesMax = 10_000
)

// Release turns replicated nodes of the subtree at root into ordinary ones, starting at the path
// from. Their lifetimes restart, and their sequence counters skip gap values. With txn.Breaks they
// also get txn's zxid, because any of their own may have meant something else in the source.
func (t *Tree) Release(txn Txn, root, from string, gap int64) Replicated {
	p := replicator{Tree: t, txn: txn}
	var nodes []*Node
	t.WalkFrom(root, from, func(n *Node) bool {
		if len(nodes) == releaseNodesMax {
			p.Unfinished = n.at.path
			return false
		}
		nodes = append(nodes, n)
		return true
	})
	for _, old := range nodes {
		n := *old
		if txn.skipsSequence(old) {
			n.setChildren(n.pzxid(), min(n.Created()+gap, maxCounter), n.children())
		}
		if n.Kind().Expires() {
			x := *n.extra
			x.touchMS = txn.ClockMS
			n.extra = &x
		}
		if txn.Breaks {
			n.renumber(txn.Zxid)
		} else if !n.Kind().Expires() && n.Created() == old.Created() {
			continue
		}
		n.hash = n.contentHash() + n.metaHash()
		t.do(step{old: old, new: &n})
	}
	return p.finish()
}

// skipsSequence reports whether a promotion may raise n's child counter. It must not where the
// counter is data: it makes an unused container expire, and counts a queue item's deliveries.
func (txn *Txn) skipsSequence(n *Node) bool {
	switch n.Kind() {
	case Ephemeral:
		return false
	case Container:
		return n.Created() > 0
	}
	return !txn.Breaks || !isQueueItem(n.at.path)
}

// isQueueItem reports whether path has the form QUEUE/items/500-0000000007, as in recipes.Queue.
func isQueueItem(path string) bool {
	priority, sequence, _ := strings.Cut(nodepath.Name(path), "-")
	return nodepath.Name(nodepath.Parent(path)) == "items" &&
		len(priority) == 3 && len(sequence) >= 10 && strings.Trim(priority+sequence, "0123456789") == ""
}

// RenumberTTLNodes gives every TTL node the zxid z, so that guards on its earlier zxids fail. It
// reports no changes, so nothing may be watching the tree.
func (t *Tree) RenumberTTLNodes(z Zxid) {
	var nodes []*Node
	t.Walk("/", "", func(n *Node) bool {
		if n.Kind() == TTL {
			nodes = append(nodes, n)
		}
		return true
	})
	for _, old := range nodes {
		n := *old
		n.renumber(z)
		n.hash = n.contentHash() + n.metaHash()
		t.do(step{old: old, new: &n})
	}
	t.keep()
}

// renumber sets all zxids of n, which must not be in the tree yet.
func (n *Node) renumber(z Zxid) {
	n.czxid, n.mzxid = z, z
	n.setChildren(z, n.Created(), n.children())
}
