package watch

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/wire"
)

// ErrTooMany is returned when a watcher would exceed [Table].PerWatcher.
var ErrTooMany = errors.New("too many watches on this connection (--max-watches-per-connection): let some fire or remove them first")

// key identifies a one-shot watch: a node's data and existence, or its children.
type key struct {
	kind wire.WatchKind
	path string
}

// Table holds one server's watches. W identifies a watcher, that is, a connection.
type Table[W comparable] struct {
	Max int // largest number of watches; 0 is no limit

	// PerWatcher replaces [MaxPerWatcher] unless it is 0. A higher value also raises
	// [MaxPathBytesPerWatcher] in proportion.
	PerWatcher int

	// GroupOf, if set, returns a watcher's group or nil. It is called when watches are added.
	GroupOf func(W) *Group

	// Charge, if set, is called with the total memory of a watcher's watches, before watches are
	// added and after they are removed. An error prevents the addition, and is returned. One
	// watcher of each path is charged for the set of watchers that they share, so removing a watch
	// can also raise another watcher's charge.
	Charge func(w W, bytes int) error

	// Backlog holds the events that Fire has postponed.
	Backlog Backlog[W]

	index  index[W]
	owned  map[W]*owned[W] // the same watches by watcher, for Drop and the limits
	count  int
	change uint64 // sequence number of the latest change; see Notification.Change
}

// owned holds one watcher's watches.
type owned[W comparable] struct {
	// keys holds the one-shot watches. All watchers of a path share one set in the index, and one
	// of them is charged for its memory. The value is true if that is this watcher.
	keys map[key]bool
	sets int                                  // number of watcher sets charged to this watcher
	ids  map[wire.WatchID]*persistentWatch[W] // includes watches that are not live yet
	Account
}

// NewTable returns a table without watches.
func NewTable[W comparable]() *Table[W] {
	return &Table[W]{index: newIndex[W](), owned: map[W]*owned[W]{}}
}

// Len returns the number of watches, including those that are not live yet.
func (t *Table[W]) Len() int { return t.count }

// Spread returns the number of watchers and the number of watched paths. The latter omits
// persistent watches that are still catching up.
func (t *Table[W]) Spread() (watchers, paths int) { return len(t.owned), len(t.index.paths) }

// Usage returns the number of w's watches, and the memory that they are charged for.
func (t *Table[W]) Usage(w W) (watches, bytes int) {
	if mine := t.owned[w]; mine != nil {
		return mine.Len(), mine.memory()
	}
	return 0, 0
}

// ownedBy returns w's watches, creating the entry if needed.
func (t *Table[W]) ownedBy(w W) *owned[W] {
	mine := t.owned[w]
	if mine == nil {
		mine = &owned[W]{keys: map[key]bool{}, ids: map[wire.WatchID]*persistentWatch[W]{}}
		t.owned[w] = mine
	}
	return mine
}

// memory returns the memory of the watches.
func (o *owned[W]) memory() int {
	return len(o.keys)*oneShotBytes + o.sets*watcherSetBytes + len(o.ids)*persistentBytes + o.pathBytes
}

// Full is returned when a table has [Table.Max] watches.
type Full struct{ Watches, Max int }

// Error implements error.
func (e *Full) Error() string {
	return fmt.Sprintf("the server has %d watches in total, and its limit is %d (--max-watches): remove some, or use another server", e.Watches, e.Max)
}

// recharge passes the current memory of w's watches to t.Charge. It ignores any error, because that
// memory is already in use.
func (t *Table[W]) recharge(w W, mine *owned[W]) {
	if t.Charge != nil {
		_ = t.Charge(w, mine.memory())
	}
}

// Add sets a one-shot watch on path, which need not exist. It fails with [ErrTooMany], a [*Full] or
// a [*GroupFull].
func (t *Table[W]) Add(w W, kind wire.WatchKind, path string) error {
	return t.adderFor(w).Add(w, kind, path)
}

// Add is like [Table.Add].
func (a Adder[W]) Add(w W, kind wire.WatchKind, path string) error {
	t, k := a.table, key{kind, path}
	t.forgetFired(w, k)
	mine := t.ownedBy(w)
	if _, ok := mine.keys[k]; ok {
		return nil
	}
	at := t.index.paths[path]
	first, overhead := at == nil || *at.watchers(kind) == nil, oneShotBytes
	if first {
		overhead += watcherSetBytes
	}
	if err := a.check(&mine.Account, 1, len(path), mine.memory()+len(path)+overhead); err != nil {
		if len(mine.keys)+len(mine.ids) == 0 {
			delete(t.owned, w)
		}
		return err
	}
	if at == nil {
		at = &pathWatches[W]{}
		t.index.paths[path] = at
	}
	if first {
		*at.watchers(kind) = map[W]struct{}{}
		mine.sets++
	}
	(*at.watchers(kind))[w] = struct{}{}
	mine.keys[k] = first
	t.tally(&mine.Account, 1, len(path))
	return nil
}

// Has reports whether w has a one-shot watch of that kind on path.
func (t *Table[W]) Has(w W, kind wire.WatchKind, path string) bool {
	at := t.index.paths[path]
	if at == nil {
		return false
	}
	_, ok := (*at.watchers(kind))[w]
	return ok
}

// watchers returns the one-shot watchers of that kind.
func (s *pathWatches[W]) watchers(kind wire.WatchKind) *map[W]struct{} {
	if kind == wire.WatchChild {
		return &s.child
	}
	return &s.data
}

// Remove removes a one-shot watch and reports whether there was one.
func (t *Table[W]) Remove(w W, kind wire.WatchKind, path string) bool {
	k := key{kind, path}
	t.forgetFired(w, k)
	mine := t.owned[w]
	if mine == nil {
		return false
	}
	paid, ok := mine.keys[k]
	if !ok {
		return false
	}
	t.forget(w, k)
	s := t.index.paths[path]
	watchers := s.watchers(kind)
	delete(*watchers, w)
	if len(*watchers) == 0 {
		*watchers = nil
		t.index.prune(path, s)
	} else if paid {
		t.passOn(k, *watchers)
	}
	return true
}

// passOn charges the memory of the shared set of watchers for k to one of its remaining members,
// after the watcher that was charged for it has left.
func (t *Table[W]) passOn(k key, watchers map[W]struct{}) {
	for w := range watchers {
		heir := t.owned[w]
		heir.keys[k] = true
		heir.sets++
		t.recharge(w, heir)
		return
	}
}

// RemoveID removes a persistent watch, live or not, and reports whether there was one.
func (t *Table[W]) RemoveID(w W, id wire.WatchID) bool {
	mine := t.owned[w]
	if mine == nil {
		return false
	}
	s := mine.ids[id]
	if s == nil {
		return false
	}
	s.removed, s.removedAfter = true, t.change
	if s.replay != nil {
		s.replay.left--
	} else {
		t.index.remove(s)
	}
	delete(mine.ids, id)
	t.forgot(w, mine, s.spec.Path)
	return true
}

// Leaving is a watcher whose watches are being removed.
type Leaving[W comparable] struct {
	w    W
	keys []key
	ids  []wire.WatchID
}

// Leave starts removing all of w's watches; [Table.DropSome] does the work. w must not add more.
func (t *Table[W]) Leave(w W) *Leaving[W] {
	l := &Leaving[W]{w: w}
	if mine := t.owned[w]; mine != nil {
		l.keys = slices.AppendSeq(make([]key, 0, len(mine.keys)), maps.Keys(mine.keys))
		l.ids = slices.AppendSeq(make([]wire.WatchID, 0, len(mine.ids)), maps.Keys(mine.ids))
	}
	return l
}

// DropSome removes up to [DropWatchesMax] of a leaving watcher's watches, and reports whether none
// remain. The remaining watches still get events.
func (t *Table[W]) DropSome(l *Leaving[W]) (done bool) {
	n := min(len(l.keys), DropWatchesMax)
	for _, k := range l.keys[:n] {
		t.Remove(l.w, k.kind, k.path)
	}
	l.keys = l.keys[n:]
	n = min(len(l.ids), DropWatchesMax-n)
	for _, id := range l.ids[:n] {
		t.RemoveID(l.w, id)
	}
	l.ids = l.ids[n:]
	return len(l.keys)+len(l.ids) == 0
}

// Drop removes all watches of w at once.
func (t *Table[W]) Drop(w W) {
	for l := t.Leave(w); !t.DropSome(l); {
	}
}

// forget removes a one-shot watch from the watches of w.
func (t *Table[W]) forget(w W, k key) {
	mine := t.owned[w]
	if mine.keys[k] {
		mine.sets--
	}
	delete(mine.keys, k)
	t.forgot(w, mine, k.path)
}

// forgot updates the counts after a watch of w on path was removed.
func (t *Table[W]) forgot(w W, mine *owned[W], path string) {
	t.tally(&mine.Account, -1, -len(path))
	if len(mine.keys) == 0 && len(mine.ids) == 0 {
		delete(t.owned, w)
	}
	t.recharge(w, mine)
}
