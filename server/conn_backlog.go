package server

import (
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/server/internal/outbox"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// lag tracks the delivery of a connection's postponed events.
type lag struct {
	paused     bool // all events go through the backlog; see [watch.Backlog.Pause]
	awaitsTurn [turnClasses]bool
}

// eventWindow returns the size of queued output, in bytes, at which c's further events are
// postponed.
func (c *conn) eventWindow() int {
	if c.holder.Roomy() {
		return eventWindowBytes
	}
	return eventWindowTightBytes
}

// pauseIfFull postpones c's further events if its event window is full. The writer requests their
// delivery once it has drained enough output. The caller holds the state lock exclusively, and
// c.mu.
func (c *conn) pauseIfFull() {
	if queued := c.out.Queued(); queued >= eventWindowTightBytes && queued >= c.eventWindow() {
		c.watches.with(func(t *watch.Table[*conn]) { t.Backlog.Pause(c) })
		c.lag.paused = true
	}
}

// requestTurn schedules the delivery of c's postponed events if at least half of its event window
// is free. The caller holds c.mu.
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

// takeTurn moves postponed events to c's outbox, up to the size of its event window.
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

// spill moves postponed events to c's outbox even though its event window is full. They then count
// against the output limits.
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
