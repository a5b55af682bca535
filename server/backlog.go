package server

import (
	"sync"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/server/internal/outbox"
	"github.com/coxswain-io/coxswain/server/internal/visible"
	"github.com/coxswain-io/coxswain/server/watch"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// promptEventsMax is how many events one Apply delivers before it postpones the rest. They take
	// about a millisecond.
	promptEventsMax = 2048

	// turnEvents is how many postponed events a connection gets while Apply and all others wait.
	turnEvents = 256

	// A connection gets no more events while eventWindowBytes of output are queued for it. Later ones
	// stay in the backlog, where they are stored once for all watchers. The smaller window is part of
	// the connection's fixed charge.
	eventWindowBytes      = outbox.ChunkBytes
	eventWindowTightBytes = budget.Quantum / 4

	// backlogWeightMax is about half a second of deliveries. Beyond it, a write that adds to the
	// backlog slows the log down to the rate of delivery.
	backlogWeightMax = 1 << 20

	// One such pause delivers at most 1/backlogShare of the backlog, which can therefore grow to
	// backlogShare bursts.
	backlogShare = 16

	// The backlog may take as much memory as a namespace's output, but at most backlogBytesMax, which is
	// about 400,000 events without data.
	backlogBytesMax = 128 << 20

	// spillBytesMax bounds the private copies that one Apply makes to relieve the backlog.
	spillBytesMax = 4 << 20
)

// backlogAccount pays for the backlog, which all namespaces share. It is not a valid namespace.
const backlogAccount = "/backlog"

// backlog delivers the events in [watch.Backlog], in short turns under the shared state lock.
type backlog struct {
	// Copies of [watch.Backlog.Weight] and [watch.Backlog.Bytes], stored under the watch table's lock.
	weight, bytes atomic.Int64
	holder        *budget.Holder

	mu     sync.Mutex // taken after caller.mu, and before any other lock
	buffer [turnEvents]watch.Notification
}

func newBacklog(pool *budget.Pool) *backlog {
	return &backlog{holder: pool.NewHolder(backlogAccount, nil)}
}

// lag is a connection's state in the backlog.
type lag struct {
	paused     bool // its events come only from turns: see [watch.Backlog.Pause]
	awaitsTurn [turnClasses]bool
}

// scheduleLagging starts the turns of the connections that have fallen behind. The caller holds the
// state lock exclusively.
func (r *replica) scheduleLagging() {
	if r.watches.backlog.weight.Load() == 0 {
		return
	}
	var lagging []*conn
	r.watches.with(func(t *watch.Table[*conn]) {
		for c, ok := t.Backlog.Next(); ok; c, ok = t.Backlog.Next() {
			t.Backlog.Pause(c)
			lagging = append(lagging, c)
		}
	})
	for _, c := range lagging {
		c.mu.Lock()
		c.lag.paused = true
		c.requestTurn()
		c.mu.Unlock()
	}
}

// paceLog follows an Apply that found the backlog at the given weight. One burst may have any size. If
// the backlog was already too long, paceLog delivers as many events as Apply added, within
// [backlogShare]. Slow clients request few turns, and so do not slow the log.
func (r *replica) paceLog(before int64) {
	if before <= backlogWeightMax {
		return
	}
	weight := &r.watches.backlog.weight
	now := weight.Load()
	goal := max(before, now-now/backlogShare)
	for served := true; served && weight.Load() > goal; {
		r.read(func(st *store) { served = r.turns.runNext(st) })
	}
}

// overfull returns the size of the backlog, and whether that exceeds its bound.
func (b *backlog) overfull() (bytes int64, over bool) {
	bytes = b.bytes.Load()
	return bytes, bytes > backlogBytesMax || b.holder.Flooded()
}

// shrinkBacklog follows an Apply that found the backlog overfull at the given size; one burst may have any
// size. The connections that are furthest behind must give up what Apply added. If that is little and
// their account has memory, they get it although they have no room, which spares a fast client in the middle
// of a burst. Otherwise they are disconnected.
func (r *replica) shrinkBacklog(before int64) {
	b := r.watches.backlog
	for excess := int(b.bytes.Load() - before); excess > 0; excess = int(b.bytes.Load() - before) {
		var laggards []*conn
		r.watches.with(func(t *watch.Table[*conn]) { laggards = t.Backlog.Laggards(excess) })
		little := len(laggards) == 1 || len(laggards)*excess <= spillBytesMax
		for _, c := range laggards {
			if little && !c.holder.Flooded() {
				c.spill(excess)
			} else {
				c.dropLaggard()
			}
		}
	}
}

// spill sends c postponed events although it has no room. The limits for output then apply to them.
func (c *conn) spill(bytes int) {
	c.replica.read(func(st *store) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.deliverPostponed(st, bytes)
	})
}

// dropLaggard disconnects c, and frees its postponed events at once.
func (c *conn) dropLaggard() {
	c.mu.Lock()
	if !c.out.Closed() {
		c.counters.Inc(metric.SlowClientsEvicted)
	}
	c.abortLocked(wire.CodeSlowConsumer, "this client reads too slowly: the server has no memory for more of its events")
	c.mu.Unlock()
	c.wakeWriter()
	c.watches.drop(c)
}

// publish must follow each change of t.Backlog, under the table's lock.
func (b *backlog) publish(t *watch.Table[*conn]) {
	b.weight.Store(int64(t.Backlog.Weight()))
	b.bytes.Store(int64(t.Backlog.Bytes()))
	b.holder.Set(budget.Output, t.Backlog.Bytes())
}

// eventWindow returns the queued output from which c gets no more events.
func (c *conn) eventWindow() int {
	if c.holder.Roomy() {
		return eventWindowBytes
	}
	return eventWindowTightBytes
}

// pauseIfFull postpones c's further events if it has no room for them. The writer requests a turn when
// it has made some. The caller holds the state lock exclusively, and c.mu.
func (c *conn) pauseIfFull() {
	if queued := c.out.Queued(); queued >= eventWindowTightBytes && queued >= c.eventWindow() {
		c.watches.with(func(t *watch.Table[*conn]) { t.Backlog.Pause(c) })
		c.lag.paused = true
	}
}

// requestTurn schedules the delivery of c's postponed events, if it has room for a good part of a
// window. The caller holds c.mu.
func (c *conn) requestTurn() {
	if !c.lag.paused || c.out.Finished() || c.out.Queued() > c.eventWindow()/2 {
		return
	}
	class := bulkTurn
	if c.out.HeldReplies() > 0 {
		class = urgentTurn
	}
	if !c.lag.awaitsTurn[class] {
		c.lag.awaitsTurn[class] = true
		c.replica.turns.add(class, func(st *store) { c.takeTurn(st, class) })
	}
}

// takeTurn fills c's window with postponed events.
func (c *conn) takeTurn(st *store, class turnClass) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lag.awaitsTurn[class] = false
	c.deliverPostponed(st, c.eventWindow()-c.out.Queued())
	c.watches.with(func(t *watch.Table[*conn]) {
		if _, behind := t.Backlog.Oldest(c); !behind {
			t.Backlog.Resume(c)
			c.lag.paused = false
		}
	})
	c.requestTurn()
}

// deliverPostponed sends c postponed events up to about the given size. The caller holds the state
// lock and c.mu.
func (c *conn) deliverPostponed(st *store, bytes int) {
	if st.emptied { // the events cannot be checked against the nodes' ACLs
		c.abortLocked(wire.CodeNoQuorum, loadingDetail)
	}
	c.out.Turn(bytes)
	c.boundOut()
	c.wakeWriter()
}

// discard drops the postponed events of a connection that has closed and has no watches left.
func (b *backlog) discard(c *conn) {
	for more := true; more; {
		b.mu.Lock()
		c.watches.with(func(t *watch.Table[*conn]) {
			_, more = t.Take(c, b.buffer[:])
			b.publish(t)
			if !more {
				t.Backlog.Resume(c)
			}
		})
		clear(b.buffer[:])
		b.mu.Unlock()
	}
}

// postponedEvents is one connection's part of the backlog. It implements [outbox.Postponed].
type postponedEvents struct{ c *conn }

func (p postponedEvents) Oldest() znode.Zxid {
	c, oldest := p.c, outbox.None
	if c.watches.backlog.weight.Load() > 0 {
		c.watches.with(func(t *watch.Table[*conn]) {
			if zxid, behind := t.Backlog.Oldest(c); behind {
				oldest = zxid
			}
		})
	}
	return oldest
}

func (p postponedEvents) Deliver(bytes int) {
	c, b := p.c, p.c.watches.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	var taken int
	c.watches.with(func(t *watch.Table[*conn]) {
		for step, more := 0, true; step < turnEvents && more && bytes > 0; step++ {
			var n int
			n, more = t.Take(c, b.buffer[taken:taken+1])
			if n > 0 {
				bytes -= b.buffer[taken].Bytes()
				taken++
			}
		}
		b.publish(t)
	})
	for i := 0; i < taken && !c.out.Finished(); i++ {
		visible.Update(c.access(), c.replica.locked().Tree(), &b.buffer[i])
		c.sendVisible(b.buffer[i])
	}
	clear(b.buffer[:taken])
	c.counters.Add(metric.WatchEvents, taken)
}
