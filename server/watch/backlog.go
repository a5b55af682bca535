package watch

import (
	"container/heap"
	"slices"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Backlog holds the events that [Table.Fire] has postponed. Each is stored once for all the persistent
// watches of a path, so firing takes time in proportion to the changes plus the watchers, rather than
// to their product.
//
// Before the caller sends a watcher any other event or a response, it must deliver what
// [Backlog.Take] returns.
type Backlog[W comparable] struct {
	// Postpone makes Fire postpone the events of paths with many watchers. Fire then continues to do
	// so for such a path until all its watchers have caught up.
	Postpone bool

	queues  map[*audience[W]]*eventQueue[W]
	cursors map[W]*cursors[W]
	turns   []W // the keys of cursors
	weight  int
}

// eventQueue is the linked list of one audience's events. Only cursors refer to the older ones.
type eventQueue[W comparable] struct {
	audience *audience[W]
	last     *queuedEvent
	behind   int                   // watches that have a cursor
	current  []*persistentWatch[W] // the others
}

type queuedEvent struct {
	kind   wire.EventType
	zxid   znode.Zxid
	number uint64 // see Notification.Change
	change znode.Change
	next   *queuedEvent
}

// weight counts an event that retains large values as several.
func (e *queuedEvent) weight() int {
	bytes := notificationBytes
	for _, n := range [...]*znode.Node{e.change.Old, e.change.New} {
		if n != nil {
			bytes += len(n.Data())
		}
	}
	return bytes / notificationBytes
}

// rank orders the events of one watcher: by change, and a node's before its parent's (W-4).
func rank(change uint64, kind wire.EventType) uint64 {
	if kind == wire.EventChildrenChanged {
		return 2*change + 1
	}
	return 2 * change
}

// A cursor is the next event of one watch.
type cursor[W comparable] struct {
	watch *persistentWatch[W]
	queue *eventQueue[W]
	event *queuedEvent
}

func (c *cursor[W]) rank() uint64 { return rank(c.event.number, c.event.kind) }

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

// takes reports whether the next event of a must be postponed.
func (b *Backlog[W]) takes(a *audience[W]) bool {
	return b.Postpone && len(*a) >= audienceMin || len(b.queues) > 0 && b.queues[a] != nil
}

func (b *Backlog[W]) add(a *audience[W], e *queuedEvent) {
	if b.queues == nil {
		b.queues, b.cursors = map[*audience[W]]*eventQueue[W]{}, map[W]*cursors[W]{}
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
			heap.Push(b.cursorsOf(s.w), cursor[W]{s, q, e})
			q.behind++
		}
	}
	q.last, q.current = e, nil
	b.weight += q.behind * e.weight()
}

func (b *Backlog[W]) cursorsOf(w W) *cursors[W] {
	h := b.cursors[w]
	if h == nil {
		h = new(cursors[W])
		b.cursors[w] = h
		b.turns = append(b.turns, w)
	}
	return h
}

// join must be called when s is added to a.
func (b *Backlog[W]) join(a *audience[W], s *persistentWatch[W]) {
	if q := b.queues[a]; q != nil {
		q.current = append(q.current, s)
	}
}

// Weight returns the number of undelivered events, where 64 bytes of node data count as another one.
func (b *Backlog[W]) Weight() int { return b.weight }

// Oldest returns the zxid of w's next event, or false if there is none.
func (b *Backlog[W]) Oldest(w W) (znode.Zxid, bool) {
	if h := b.cursors[w]; h != nil && len(*h) > 0 {
		return (*h)[0].event.zxid, true
	}
	return 0, false
}

// Next returns the watchers that have events, each in turn, or false if there is none.
func (b *Backlog[W]) Next() (w W, ok bool) {
	for len(b.turns) > 0 {
		w, b.turns = b.turns[0], b.turns[1:]
		if len(*b.cursors[w]) > 0 {
			b.turns = append(b.turns, w)
			return w, true
		}
		delete(b.cursors, w)
	}
	b.turns = nil // release the watchers
	return w, false
}

// Take moves w's next events to buffer, and returns their number and whether there are more. If before
// is not nil, it takes only those that may precede that event.
func (b *Backlog[W]) Take(w W, before *Notification, buffer []Notification) (n int, more bool) {
	h := b.cursors[w]
	for steps := 0; h != nil && len(*h) > 0; steps++ {
		c := &(*h)[0]
		if before != nil && c.rank() > rank(before.Change, before.Event.Type) {
			break
		}
		if steps == len(buffer) {
			return n, true
		}
		if e := c.event; !c.watch.removed && e.zxid > c.watch.spec.Since {
			d := delivery[W]{watch: c.watch, event: e.kind}
			buffer[n] = d.notification(e.zxid, &e.change, e.number)
			n++
		}
		b.advance(h)
	}
	return n, false
}

// advance moves the first cursor of h past its event.
func (b *Backlog[W]) advance(h *cursors[W]) {
	c := &(*h)[0]
	b.weight -= c.event.weight()
	if c.event.next != nil {
		c.event = c.event.next
		heap.Fix(h, 0)
		return
	}
	q := c.queue
	q.current = append(q.current, c.watch)
	q.behind--
	if q.behind == 0 {
		delete(b.queues, q.audience)
	}
	heap.Pop(h)
}
