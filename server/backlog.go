package server

import (
	"sync"
	"sync/atomic"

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

	// backlogWeightMax is about half a second of deliveries. Beyond it, a write that adds to the
	// backlog slows the log down to the rate of delivery.
	backlogWeightMax = 1 << 20

	// One such pause delivers at most 1/backlogShare of the backlog, which can therefore grow to
	// backlogShare bursts.
	backlogShare = 16

	// sharedBlocksMax bounds the event blocks that are kept for connections whose turn is yet to come.
	sharedBlocksMax = 64
)

// backlog delivers the events in [watch.Backlog], in short turns under the shared state lock.
type backlog struct {
	weight atomic.Int64 // a copy of [watch.Backlog.Weight], stored under the watch table's lock

	mu     sync.Mutex // taken after caller.mu, and before any other lock
	shared outbox.Shared
	buffer [turnEvents]watch.Notification
}

func newBacklog() *backlog { return &backlog{shared: outbox.Shared{}} }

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
	var lagging []*caller
	r.watches.with(func(t *watch.Table[*caller]) {
		for c, ok := t.Backlog.Next(); ok; c, ok = t.Backlog.Next() {
			t.Backlog.Pause(c)
			lagging = append(lagging, c)
		}
	})
	for _, c := range lagging {
		c := c.endpoint.(*conn)
		c.mu.Lock()
		c.lag.paused = true
		c.requestTurn()
		c.mu.Unlock()
	}
}

// boundBacklog follows an Apply that found the backlog at the given weight. One burst may have any
// size. If the backlog was already too long, boundBacklog delivers as many events as Apply added.
// Unless memory is tight, [backlogShare] limits that work.
func (r *replica) boundBacklog(before int64) {
	if before <= backlogWeightMax {
		return
	}
	weight, goal := &r.watches.backlog.weight, before
	if now := weight.Load(); !r.memoryTight() {
		goal = max(goal, now-now/backlogShare)
	}
	for served := true; served && weight.Load() > goal; {
		r.read(func(st *store) { served = r.turns.runNext(st) })
	}
}

// publish must follow each change of t.Backlog, under the table's lock.
func (b *backlog) publish(t *watch.Table[*caller]) {
	b.weight.Store(int64(t.Backlog.Weight()))
}

// requestTurn schedules the delivery of c's postponed events, if it has any. The caller holds c.mu.
func (c *conn) requestTurn() {
	if !c.lag.paused || c.out.Finished() {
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

// takeTurn sends c some of its postponed events.
func (c *conn) takeTurn(st *store, class turnClass) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lag.awaitsTurn[class] = false
	if st.emptied { // the events cannot be checked against the nodes' ACLs
		c.abortLocked(wire.CodeNoQuorum, loadingDetail)
	}
	c.out.Turn()
	c.boundOut()
	c.watches.with(func(t *watch.Table[*caller]) {
		if _, behind := t.Backlog.Oldest(&c.caller); !behind {
			t.Backlog.Resume(&c.caller)
			c.lag.paused = false
		}
	})
	c.requestTurn()
	c.wakeWriter()
}

// discard drops the postponed events of a connection that has closed and has no watches left.
func (b *backlog) discard(c *caller) {
	for more := true; more; {
		b.mu.Lock()
		c.watches.with(func(t *watch.Table[*caller]) {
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
		c.watches.with(func(t *watch.Table[*caller]) {
			if zxid, behind := t.Backlog.Oldest(&c.caller); behind {
				oldest = zxid
			}
		})
	}
	return oldest
}

func (p postponedEvents) Deliver() {
	c, b := p.c, p.c.watches.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	var taken int
	c.watches.with(func(t *watch.Table[*caller]) {
		taken, _ = t.Take(&c.caller, b.buffer[:])
		b.publish(t)
		for i := range taken {
			c.countFired(&b.buffer[i])
		}
	})
	for i := 0; i < taken && !c.out.Finished(); i++ {
		visible.Update(c.access(), c.replica.locked().Tree(), &b.buffer[i])
		c.sendVisible(b.buffer[i], b.shared)
	}
	clear(b.buffer[:taken])
	if len(b.shared) > sharedBlocksMax || b.weight.Load() == 0 {
		clear(b.shared)
	}
	c.counters.Add(metric.WatchEvents, taken)
}
