package watch

import (
	"container/heap"
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Backlog holds the events that [Table.Fire] has postponed. Each event is stored once for all the
// persistent watches of a path, so firing takes time in proportion to the changes plus the
// watchers, rather than to their product. A one-shot watch costs one append, and it counts against
// the watch limits until [Table.Take] returns its event.
//
// A response, or an event that does not come from Fire, must be sent after the events already
// postponed for its watcher. A watch that is removed still gets its postponed events.
type Backlog[W comparable] struct {
	// If Postpone is set, Fire postpones all events. Otherwise it postpones only those that would
	// overtake a watcher's postponed events.
	Postpone bool

	queues  map[*audience[W]]*eventQueue[W]
	cursors map[W]*position[W]
	turns   []W // round-robin queue for Next; holds the watchers with position.listed set
	paused  int // number of paused watchers
	weight  int
	bytes   int
}

// A position holds the cursors of one watcher that has postponed events or is paused. It may remain
// for a while after the watcher has caught up.
type position[W comparable] struct {
	cursors[W]
	listed, paused bool
}

// An eventQueue is the linked list of postponed events for one [audience]. It points only to the
// newest event, so older ones are freed once all cursors have passed them.
type eventQueue[W comparable] struct {
	audience  *audience[W]
	last      *queuedEvent
	total     size                  // total size of all events ever added
	behind    readers               // counts the watches that have undelivered events; each of them has a cursor
	wantsStat bool                  // some watch with a cursor has requested the stat
	current   []*persistentWatch[W] // watches that are caught up, and so have no cursor
}

// size is the memory used by events, and separately by their node data, which is kept only for the
// watches that request data.
type size struct{ events, values int }

// readers counts cursors, and those among them that want data.
type readers struct{ all, data int }

func (r *readers) add(n int, options wire.WatchOptions) {
	r.all += n
	if options&wire.WithData != 0 {
		r.data += n
	}
}

type queuedEvent struct {
	kind   wire.EventType
	zxid   znode.Zxid
	number uint64 // sequence number of the change; see Notification.Change
	change znode.Change
	next   *queuedEvent

	parent *znode.Node // for a ChildrenChanged event, the node whose ACL governs it

	stat *znode.Stat // stat of a node whose data was dropped, for watches that want only the stat

	offset  size    // the queue's total size before this event
	readers readers // cursors that have not passed this event yet
}

// trim removes from e the node data that no remaining watch needs. Otherwise e could keep a large
// value in memory until the slowest watcher has received the event.
func (e *queuedEvent) trim(wantsStat bool) {
	c := &e.change
	n := subject(c)
	switch {
	case e.kind == wire.EventChildrenChanged:
		n = nil
		if c.NewParent != nil { // save the parent's ACL now, because the parent may be deleted before delivery
			e.parent = c.NewParent.Outline()
		}
	case c.New != nil && (e.readers.data > 0 || wantsStat && len(n.Data()) == 0):
	case c.New != nil && wantsStat:
		e.stat, n = new(n.Stat()), n.Outline()
	case n != nil:
		n = n.Outline()
	}
	if c.New == nil {
		*c = znode.Change{Type: c.Type, Path: c.Path, Old: n}
	} else {
		*c = znode.Change{Type: c.Type, Path: c.Path, New: n}
	}
}

// size estimates the memory that a trimmed event retains.
func (e *queuedEvent) size() size {
	s := size{events: postponedBytes + len(e.change.Path)}
	if n := e.change.New; n != nil {
		s.values = len(n.Data())
	}
	return s
}

// weight returns the work of delivering e to the watches that r counts, in units of one event. A
// large value counts as several events.
func (e *queuedEvent) weight(r readers) int {
	return r.all + r.data*(e.size().values/notificationBytes)
}

// oneShot returns the notification for a one-shot watch.
func (e *queuedEvent) oneShot() Notification {
	n := Notification{Event: wire.Event{Zxid: e.zxid, Type: e.kind, Path: e.change.Path}, Change: e.number}
	if e.kind == wire.EventChildrenChanged {
		n.Event.Path, n.Subject = nodepath.Parent(e.change.Path), e.parent
	} else {
		n.Subject = subject(&e.change)
	}
	return n
}

// A cursor points to the next undelivered event of one watch. For a one-shot watch, only event is
// set.
type cursor[W comparable] struct {
	watch *persistentWatch[W]
	queue *eventQueue[W]
	event *queuedEvent
}

// rank returns the sort key of c's event. A watcher's events are ordered by change, and within a
// change the node's event precedes its parent's (rule W-4).
func (c *cursor[W]) rank() uint64 {
	if c.event.kind == wire.EventChildrenChanged {
		return 2*c.event.number + 1
	}
	return 2 * c.event.number
}

// cursors is a heap of one watcher's cursors.
type cursors[W comparable] []cursor[W]

func (h cursors[W]) Len() int           { return len(h) }
func (h cursors[W]) Less(i, j int) bool { return h[i].rank() < h[j].rank() }
func (h cursors[W]) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *cursors[W]) Push(c any)        { *h = append(*h, c.(cursor[W])) }

func (h *cursors[W]) Pop() any {
	*h = slices.Delete(*h, len(*h)-1, len(*h))
	return nil
}

// takes reports whether the next event for the watches in a must be postponed.
func (b *Backlog[W]) takes(a *audience[W]) bool {
	switch {
	case len(*a) == 0:
		return false
	case b.weight == 0 && b.paused == 0:
		return b.Postpone
	}
	return b.Postpone || b.queues[a] != nil || slices.ContainsFunc(*a, func(s *persistentWatch[W]) bool { return b.waits(s.w) })
}

// behind reports whether w has postponed events.
func (b *Backlog[W]) behind(w W) bool {
	p := b.cursors[w]
	return p != nil && p.Len() > 0
}

// waits reports whether new events for w must be postponed, because it already has postponed events
// or is paused.
func (b *Backlog[W]) waits(w W) bool {
	p := b.cursors[w]
	return p != nil && (p.Len() > 0 || p.paused)
}

// add postpones e for the watches of a.
func (b *Backlog[W]) add(a *audience[W], e *queuedEvent) {
	if b.queues == nil {
		b.queues = map[*audience[W]]*eventQueue[W]{}
	}
	q := b.queues[a]
	if q == nil {
		q = &eventQueue[W]{audience: a, current: *a}
		b.queues[a] = q
	} else {
		q.last.next = e
	}
	for _, s := range q.current {
		if !s.removed {
			b.push(s.w, cursor[W]{s, q, e})
			q.behind.add(1, s.spec.Options)
			q.wantsStat = q.wantsStat || s.spec.Options&wire.WithStat != 0
		}
	}
	e.offset, e.readers = q.total, q.behind
	e.trim(q.wantsStat)
	q.last, q.current = e, nil
	size := e.size()
	q.total.events += size.events
	q.total.values += size.values
	b.weight += e.weight(e.readers)
	b.bytes += size.events + size.values
}

// addOneShot postpones e for a one-shot watch of w.
func (b *Backlog[W]) addOneShot(w W, e *queuedEvent) {
	b.push(w, cursor[W]{event: e})
	b.weight++
}

// push adds c to the cursors of w. c points to the newest event, so appending it keeps the heap in
// order.
func (b *Backlog[W]) push(w W, c cursor[W]) {
	p := b.positionOf(w)
	p.cursors = append(p.cursors, c)
	b.list(w, p)
}

// positionOf returns the position of w, creating it if needed.
func (b *Backlog[W]) positionOf(w W) *position[W] {
	p := b.cursors[w]
	if p == nil {
		if b.cursors == nil {
			b.cursors = map[W]*position[W]{}
		}
		p = new(position[W])
		b.cursors[w] = p
	}
	return p
}

// list queues w for [Backlog.Next], unless it is paused.
func (b *Backlog[W]) list(w W, p *position[W]) {
	if !p.listed && !p.paused {
		p.listed = true
		b.turns = append(b.turns, w)
	}
}

// Pause postpones all further events of w, and makes [Backlog.Next] skip it. The caller can then
// take w's events at its own pace.
func (b *Backlog[W]) Pause(w W) {
	if p := b.positionOf(w); !p.paused {
		p.paused = true
		b.paused++
	}
}

// Resume undoes any Pause.
func (b *Backlog[W]) Resume(w W) {
	p := b.cursors[w]
	if p == nil || !p.paused {
		return
	}
	p.paused = false
	b.paused--
	if p.Len() > 0 {
		b.list(w, p)
	} else if !p.listed {
		delete(b.cursors, w)
	}
}

// join records that s was added to a, so that it gets the events that are postponed for a from now
// on.
func (b *Backlog[W]) join(a *audience[W], s *persistentWatch[W]) {
	q := b.queues[a]
	if q == nil {
		return
	}
	// Drop removed watches, which pile up while a slow watcher keeps the queue alive.
	if len(q.current) >= 2*len(*a) {
		q.current = slices.DeleteFunc(q.current, func(s *persistentWatch[W]) bool { return s.removed })
	}
	q.current = append(q.current, s)
}

// Weight returns the number of undelivered events, counting every 64 bytes of their node data as
// one more event.
func (b *Backlog[W]) Weight() int { return b.weight }

// Bytes estimates the memory of the postponed events of persistent watches. It omits the events of
// one-shot watches, because such a watch is charged for until its event is delivered, and the event
// takes about the same memory.
func (b *Backlog[W]) Bytes() int { return b.bytes }

// Laggards returns the watchers that must receive their postponed events before [Backlog.Bytes] can
// shrink by n. They are the one that is furthest behind, and those less than n bytes ahead of it,
// in no particular order.
func (b *Backlog[W]) Laggards(n int) (laggards []W) {
	lags, furthest := make(map[W]int, len(b.cursors)), 0
	for w, p := range b.cursors {
		for _, c := range p.cursors {
			if c.queue == nil {
				continue
			}
			lags[w] += c.queue.total.events - c.event.offset.events
			if c.watch.spec.Options&wire.WithData != 0 {
				lags[w] += c.queue.total.values - c.event.offset.values
			}
		}
		furthest = max(furthest, lags[w])
	}
	for w, lag := range lags {
		if lag > furthest-n {
			laggards = append(laggards, w)
		}
	}
	return laggards
}

// Oldest returns the zxid of w's next event, or false if there is none.
func (b *Backlog[W]) Oldest(w W) (znode.Zxid, bool) {
	if !b.behind(w) {
		return 0, false
	}
	return b.cursors[w].cursors[0].event.zxid, true
}

// Next returns the next watcher that has postponed events, in round-robin order, or false if there
// is none.
func (b *Backlog[W]) Next() (w W, ok bool) {
	for len(b.turns) > 0 {
		w, b.turns = b.turns[0], b.turns[1:]
		p := b.cursors[w]
		p.listed = false
		switch {
		case p.paused:
		case p.Len() > 0:
			b.list(w, p)
			return w, true
		default:
			delete(b.cursors, w)
		}
	}
	b.turns = nil // drop the array, so that it does not keep old watchers in memory
	return w, false
}

// Take moves w's next postponed events to buffer, and returns their number and whether there are more.
func (t *Table[W]) Take(w W, buffer []Notification) (n int, more bool) {
	b := &t.Backlog
	if !b.behind(w) {
		return 0, false
	}
	h := &b.cursors[w].cursors
	for steps := 0; len(*h) > 0; steps++ {
		if steps == len(buffer) {
			return n, true
		}
		switch s, e := (*h)[0].watch, (*h)[0].event; {
		case s == nil:
			buffer[n] = e.oneShot()
			t.forgetFiredBy(w, buffer[n].Event)
			n++
		case (!s.removed || e.number <= s.removedAfter) && e.zxid > s.spec.Since:
			d := delivery[W]{watch: s, event: e.kind}
			buffer[n] = d.notification(e.zxid, &e.change, e.number)
			buffer[n].stat = e.stat
			if e.parent != nil {
				buffer[n].Subject = e.parent
			}
			n++
		}
		b.advance(h)
	}
	return n, false
}

// advance moves the first cursor of h past its event.
func (b *Backlog[W]) advance(h *cursors[W]) {
	c := &(*h)[0]
	if c.queue == nil {
		b.weight--
	} else {
		b.pass(c)
	}
	if c.event.next != nil {
		c.event = c.event.next
		heap.Fix(h, 0)
		return
	}
	if q := c.queue; q != nil {
		q.current = append(q.current, c.watch)
		q.behind.add(-1, c.watch.spec.Options)
		if q.behind.all == 0 {
			delete(b.queues, q.audience)
		}
	}
	heap.Pop(h)
}

// pass records that c has passed its event, and frees what the event's remaining readers do not
// need.
func (b *Backlog[W]) pass(c *cursor[W]) {
	e, size := c.event, c.event.size()
	b.weight -= e.weight(e.readers)
	e.readers.add(-1, c.watch.spec.Options)
	b.weight += e.weight(e.readers)
	switch {
	case e.readers.all == 0:
		b.bytes -= size.events + size.values
	case e.readers.data == 0 && size.values > 0:
		b.bytes -= size.values
		e.trim(c.queue.wantsStat)
	}
}
