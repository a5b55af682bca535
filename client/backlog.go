package client

import "sync"

// backlog queues the events of a persistent watch that do not fit in its channel. When the backlog
// is full, further events are merged into one trailing [EventGap]. That gap keeps absorbing events
// until it reaches the front of the backlog. The consumer rereads the data after receiving the gap,
// so it misses no change.
type backlog struct {
	events []Event
	bytes  int
	gap    bool // the last event is a gap caused by overflow, and may still grow

	bytesMax int // see [WithBacklog]; the default limits apply unless it is positive
}

// fits reports whether e can be added without exceeding b's limits.
func (b *backlog) fits(e *Event) bool {
	if b.bytesMax > 0 {
		return b.bytes+e.size() <= b.bytesMax
	}
	return len(b.events) < backlogEventsMax && b.bytes+e.size() <= backlogBytesMax
}

// backlogs tracks the backlogs of all of a client's watches. All fields except sending are guarded
// by Client.mu.
type backlogs struct {
	senders []*backlogSender
	bytes   int
	sending sync.WaitGroup
}

// size returns the number of bytes that e counts toward the backlog limits.
func (e *Event) size() int { return eventBytes + len(e.Path) + len(e.Data) }

// put delivers an event, immediately if the channel has space and nothing is queued. The caller
// must hold mu.
func (w *PersistentWatch) put(e Event) {
	if w.sender != nil {
		w.keep(&e)
		return
	}
	select {
	case w.events <- e:
		w.mark(&e)
	default:
		w.keep(&e)
		w.client.backlogs.serve(w)
	}
}

// mark records that e was sent on the channel, and saves the watch's position just before e. The
// caller must hold mu.
func (w *PersistentWatch) mark(e *Event) {
	w.marks[w.sent%eventsBuffer] = before(e)
	w.sent++
}

// keep appends e to the backlog or, on overflow, merges it into a trailing gap. The caller must
// hold mu.
func (w *PersistentWatch) keep(e *Event) {
	b, all := &w.backlog, &w.client.backlogs.bytes
	full := !b.fits(e) || *all+e.size() > backlogsBytesMax
	if !b.gap && !full {
		b.events = append(b.events, *e)
		b.bytes += e.size()
		*all += e.size()
		return
	}
	w.stream.Skip(e.Zxid) // the rest of the transaction belongs to the gap
	if b.gap {
		b.events[len(b.events)-1].Zxid = e.Zxid
		return
	}
	gap := Event{Type: EventGap, Path: w.root.out(w.stream.Path), Zxid: e.Zxid, From: before(e)}
	b.events = append(b.events, gap)
	b.bytes += gap.size()
	*all += gap.size()
	b.gap = true
}

// shift takes the first event out of the backlog; the caller holds mu.
func (w *PersistentWatch) shift() {
	b := &w.backlog
	size := b.events[0].size()
	b.bytes -= size
	w.client.backlogs.bytes -= size
	b.events[0] = Event{}
	b.events = b.events[1:]
	if len(b.events) == 0 {
		b.events, b.gap = nil, false
	}
}

// offer moves as many backlogged events as fit into the channel, and stores the next one in
// w.offered for the sender to send. If the backlog is then empty, offer reports false and also
// closes the channel if the watch has ended. Only the watch's [backlogSender] calls offer, with mu
// held.
func (w *PersistentWatch) offer() bool {
	b := &w.backlog
	if w.dropping && len(b.events) > 0 {
		w.stream.Rewind(before(&b.events[0])) // the dropped events were never delivered
	}
	for len(b.events) > 0 {
		if w.dropping {
			w.shift()
			continue
		}
		select {
		case w.events <- b.events[0]:
			w.mark(&b.events[0])
			w.shift()
		default:
			w.offered = b.events[0]
			b.gap = b.gap && len(b.events) > 1
			return true
		}
	}
	w.sender, w.offered = nil, Event{}
	if w.err != nil {
		close(w.events)
	}
	return false
}

// before returns a watch's position just before e is delivered: the highest zxid through which the
// events of all transactions have been delivered.
func before(e *Event) Zxid {
	switch {
	case e.Type == EventGap:
		return e.From
	case e.Zxid == 0:
		return 0
	default:
		return e.Zxid - 1
	}
}
