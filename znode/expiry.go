package znode

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/sorted"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// deadlines indexes childless container and TTL nodes by lane, then by deadline on the cluster
// clock, then by path. Other nodes are not indexed and add no cost.
type deadlines struct {
	set sorted.Set[deadline]
}

type deadline struct {
	Lane
	lastMS int64 // the node expires once the cluster clock passes this time
	added  Zxid  // czxid of a queue item's delay node, to order equal deadlines; otherwise 0
	at     *place
}

// deadlineOf returns the deadline of n, which may be nil, or the zero value if it has none.
func deadlineOf(n *Node) deadline {
	last, mortal := lastMS(n)
	if !mortal {
		return deadline{}
	}
	d := deadline{Lane: n.Lane(), lastMS: last, at: n.at}
	if layout.IsDeliverable(nodepath.Parent(n.at.path)) {
		d.added = n.czxid
	}
	return d
}

// A Lane is the set of expiring nodes of one kind and class in one namespace. Each lane can be scanned for
// expired nodes without visiting the nodes of other lanes.
type Lane struct {
	Kind      Kind
	Namespace string // empty outside namespaces
	Class     Class
}

// A Class separates TTL nodes that can be very many, so that they cost the others nothing.
type Class uint8

const (
	PlainClass  Class = iota
	RecordClass       // the delays, errors and results of jobs, and the results of recipes.Once
	KeyClass          // key markers, which can outlast their deadlines by hours
)

// Class returns the class of n.
func (n *Node) Class() Class {
	if !n.isTTL() {
		return PlainClass
	}
	switch {
	case n.isKeyMarker():
		return KeyClass
	case n.isRecordIn(layout.ErrorsName), n.isRecordIn(layout.ResultsName),
		layout.IsDelay(n.at.path),
		n.isLeafIn(layout.OnceResultsName) && strings.HasPrefix(n.Name(), layout.OnceKeyPrefix):
		return RecordClass
	}
	return PlainClass
}

// Lane returns the lane of a container or TTL node.
func (n *Node) Lane() Lane {
	lane := Lane{Kind: n.Kind(), Class: n.Class()}
	if rest, ok := strings.CutPrefix(n.at.path, access.NamespaceParent+"/"); ok {
		if name, _, below := strings.Cut(rest, "/"); below {
			lane.Namespace = name
		}
	}
	return lane
}

func (a *deadline) compareTime(b *deadline) int {
	if a.lastMS != b.lastMS {
		return cmp.Compare(a.lastMS, b.lastMS)
	}
	return cmp.Or(cmp.Compare(a.added, b.added), strings.Compare(a.at.path, b.at.path))
}

func newDeadlines() deadlines {
	return deadlines{sorted.New(func(a, b deadline) bool {
		switch {
		case a.Kind != b.Kind:
			return a.Kind < b.Kind
		case a.Namespace != b.Namespace:
			return a.Namespace < b.Namespace
		case a.Class != b.Class:
			return a.Class < b.Class
		}
		return a.compareTime(&b) < 0
	})}
}

// move updates the index when node version old is replaced by next. Either may be nil.
func (d deadlines) move(old, next *Node) {
	was, is := deadlineOf(old), deadlineOf(next)
	if was == is {
		return
	}
	if was.at != nil {
		d.set.Delete(was)
	}
	if is.at != nil {
		d.set.Set(is)
	}
}

// lastMS returns the last cluster time at which n is alive, and whether n can expire at all. A node
// expires only once the clock has passed that time, not when the clock reaches it. The clock may
// have been about to tick when the node was written, so expiring at that time could cut the TTL
// short, which is not allowed (rules M-8, M-9).
func lastMS(n *Node) (int64, bool) {
	if n == nil || n.extra == nil || n.children() > 0 {
		return 0, false
	}
	return n.lastChildlessMS()
}

func (n *Node) lastChildlessMS() (int64, bool) {
	if n.rare().touchMS == replicatedMS {
		return 0, false
	}
	switch x := n.rare(); x.kind {
	case Container:
		if n.isKept() {
			return 0, false
		}
		if ms := n.lingerMS(); ms > 0 {
			return later(x.touchMS, ms), true
		}
		if n.Created() > 0 { // its last child was deleted, so it expires immediately
			return math.MinInt64, true
		}
		return later(x.touchMS, ContainerUnusedMS), true
	case TTL:
		return later(x.touchMS, x.ttlMS), true
	}
	return 0, false
}

// later returns atMS+spanMS, saturating at math.MaxInt64.
func later(atMS, spanMS int64) int64 {
	if atMS > math.MaxInt64-spanMS {
		return math.MaxInt64
	}
	return atMS + spanMS
}

// Expiry identifies an expired node for [Tree.Reap] to delete. Reap ignores it if the node has
// since been modified or recreated (rule M-10).
type Expiry struct {
	Path    string
	Czxid   Zxid
	Mzxid   Zxid
	Created int64 // number of children ever created (C in rule S-1)
}

// Expiry returns the [Expiry] of n. It stays valid when children of n are deleted.
func (n *Node) Expiry() Expiry {
	return Expiry{Path: n.at.path, Czxid: n.czxid, Mzxid: n.mzxid, Created: n.Created()}
}

// ExpiredIfChildless reports whether n would be expired at clockMS if it had no children.
func (n *Node) ExpiredIfChildless(clockMS int64) bool {
	last, mortal := n.lastChildlessMS()
	return mortal && last < clockMS
}

// Expired returns the nodes that are expired at cluster time clockMS, sorted bytewise by path. If
// there are more than limit, it returns those that expired first. A container expires when its last
// child is deleted or, if it never had one, ContainerUnusedMS after it was created or set. A TTL
// node expires when it has no children and has not been set for its TTL. The cost does not depend
// on the number of unexpired nodes.
func (t *Tree) Expired(clockMS int64, limit int) []Expiry {
	var first []deadline
	for lane := range t.Lanes() {
		start := len(first)
		for at, n := range t.ScanExpired(lane, clockMS, ExpiryCursor{}) {
			if len(first)-start >= limit {
				break
			}
			first = append(first, deadline{lane, at.lastMS, at.added, n.at})
		}
	}
	slices.SortFunc(first, func(a, b deadline) int { return a.compareTime(&b) })
	var due []Expiry
	for _, d := range first[:min(len(first), max(limit, 0))] {
		due = append(due, d.at.node.Expiry())
	}
	slices.SortFunc(due, func(a, b Expiry) int {
		return strings.Compare(a.Path, b.Path)
	})
	return due
}

// Lanes iterates over the lanes that contain childless nodes, yielding each lane with its earliest
// deadline on the cluster clock.
func (t *Tree) Lanes() iter.Seq2[Lane, int64] {
	return func(yield func(Lane, int64) bool) {
		for from, more := (Lane{}), true; more; {
			more = false
			sorted.Ascend(t.deadlines.set, deadline{from, math.MinInt64, 0, new(place)}, func(d deadline) bool {
				from, more = Lane{d.Kind, d.Namespace, d.Class + 1}, yield(d.Lane, d.lastMS)
				return false
			})
		}
	}
}

// ExpiryCursor is a position among the expired nodes of a lane. The zero value is the start.
type ExpiryCursor struct {
	lastMS int64
	added  Zxid
	path   string
}

// ScanExpired iterates over a lane's expired nodes in expiry order, starting at from.
func (t *Tree) ScanExpired(lane Lane, clockMS int64, from ExpiryCursor) iter.Seq2[ExpiryCursor, *Node] {
	if from.path == "" {
		from.lastMS = math.MinInt64
	}
	return func(yield func(ExpiryCursor, *Node) bool) {
		sorted.Ascend(t.deadlines.set, deadline{lane, from.lastMS, from.added, &place{path: from.path}}, func(d deadline) bool {
			return d.Lane == lane && d.lastMS < clockMS && yield(ExpiryCursor{d.lastMS, d.added, d.at.path}, d.at.node)
		})
	}
}

// Reap deletes the node that e identifies and appends the change. If the node has changed, has not
// expired at txn.ClockMS, or is a queue that is not spare, Reap does nothing and reports false.
func (t *Tree) Reap(txn Txn, e Expiry, changes []Change) ([]Change, bool) {
	n := t.Get(e.Path)
	if n == nil || n.czxid != e.Czxid || n.mzxid != e.Mzxid || n.Created() != e.Created {
		return changes, false
	}
	if last, mortal := lastMS(n); !mortal || last >= txn.ClockMS || n.IsQueue() && !t.IsSpare(n) {
		return changes, false
	}
	changes = t.unlink(&txn, changes, n.at)
	t.keep()
	return changes, true
}
