package znode

import (
	"math"
	"slices"
	"strings"

	"github.com/tidwall/btree"
)

// deadlines orders the container and TTL nodes that have no children by the
// cluster time that they live until, and then by path. Nodes with children are
// not in it, nor are nodes of other kinds: these pay nothing.
type deadlines struct {
	set *btree.BTreeG[deadline]
}

type deadline struct {
	lastMS int64 // the node is due when the cluster clock is past this
	at     *place
}

func newDeadlines() deadlines {
	return deadlines{btree.NewBTreeGOptions(func(a, b deadline) bool {
		if a.lastMS != b.lastMS {
			return a.lastMS < b.lastMS
		}
		return a.at.path < b.at.path
	}, btree.Options{NoLocks: true})}
}

// move follows a node from version old to version next, either of which may be nil.
func (d deadlines) move(old, next *Node) {
	was, had := lastMS(old)
	is, has := lastMS(next)
	if had && has && was == is {
		return
	}
	if had {
		d.set.Delete(deadline{was, old.at})
	}
	if has {
		d.set.Set(deadline{is, next.at})
	}
}

// lastMS returns the cluster time that n lives until, and whether time ends its
// life at all. The node goes when the clock is past it, not when it is reached:
// the clock may have been about to tick when the node was touched, and a TTL is
// never cut short (rules M-8, M-9).
func lastMS(n *Node) (int64, bool) {
	if n == nil || n.extra == nil || n.children > 0 {
		return 0, false
	}
	switch x := n.extra; x.kind {
	case Container:
		if n.created > 0 { // it has served
			return math.MinInt64, true
		}
		return later(x.touchMS, ContainerUnusedMS), true
	case TTL:
		return later(x.touchMS, x.ttlMS), true
	}
	return 0, false
}

// later adds a span to a time, and stops at the end of time.
func later(atMS, spanMS int64) int64 {
	if atMS > math.MaxInt64-spanMS {
		return math.MaxInt64
	}
	return atMS + spanMS
}

// Expiry is a node that has expired, to be deleted by [Tree.Reap]. If the node was
// changed, or deleted and created again, before that is applied, it stays (rule M-10).
type Expiry struct {
	Path    string
	Czxid   Zxid
	Mzxid   Zxid
	Created int64 // children ever created (C)
}

// Expired returns up to limit nodes that have expired at cluster time clockMS, those that
// expired first, in bytewise order of their paths. Expired nodes are containers whose
// last child was deleted, containers that had no child for ContainerUnusedMS since they
// were created or set, and TTL nodes without children that were not set for their TTL.
// The size of the tree does not matter.
func (t *Tree) Expired(clockMS int64, limit int) []Expiry {
	var due []Expiry
	t.ScanExpired(clockMS, ExpiryCursor{}, func(e Expiry, _ Kind) bool {
		if len(due) >= limit {
			return false
		}
		due = append(due, e)
		return true
	})
	slices.SortFunc(due, func(a, b Expiry) int {
		return strings.Compare(a.Path, b.Path)
	})
	return due
}

// ExpiryCursor is a position among the expired nodes. The zero value is the start.
type ExpiryCursor struct {
	lastMS int64
	path   string
}

// ScanExpired visits the expired nodes in the order of their expiry, starting at from. It returns
// the position of the node for which visit returned false, or the zero value if it reached the end.
func (t *Tree) ScanExpired(clockMS int64, from ExpiryCursor, visit func(Expiry, Kind) bool) (next ExpiryCursor) {
	if from.path == "" {
		from.lastMS = math.MinInt64
	}
	t.deadlines.set.Ascend(deadline{from.lastMS, &place{path: from.path}}, func(d deadline) bool {
		if d.lastMS >= clockMS {
			return false
		}
		if n := d.at.node; !visit(Expiry{Path: n.at.path, Czxid: n.czxid, Mzxid: n.mzxid, Created: n.created}, n.Kind()) {
			next = ExpiryCursor{d.lastMS, d.at.path}
		}
		return next.path == ""
	})
	return next
}

// Reap deletes the node of e and appends the change. If the node has changed, or has not
// expired at txn.ClockMS, it does nothing and reports false.
func (t *Tree) Reap(txn Txn, e Expiry, changes []Change) ([]Change, bool) {
	n := t.Get(e.Path)
	if n == nil || n.czxid != e.Czxid || n.mzxid != e.Mzxid || n.created != e.Created {
		return changes, false
	}
	if last, mortal := lastMS(n); !mortal || last >= txn.ClockMS {
		return changes, false
	}
	change := t.unlink(txn.Zxid, n)
	t.keep()
	return append(changes, change), true
}
