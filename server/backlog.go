package server

import (
	"context"
	"math"
	"sync"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/server/internal/visible"
	"github.com/coxswain-io/coxswain/server/watch"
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
	weight atomic.Int64  // a copy of [watch.Backlog.Weight], stored under the watch table's lock
	wake   chan struct{} // capacity 1: there may be events
	urgent chan struct{} // capacity 1: a connection whose responses wait is taking an extra turn

	// etcd streams with much to collect queue separately, so that lock waiters overtake a burst.
	shortPolls, longPolls turnQueue

	mu     sync.Mutex // taken after caller.mu, and before any other lock
	shared sharedEvents
	buffer [turnEvents]watch.Notification
}

func newBacklog() *backlog {
	return &backlog{
		wake: make(chan struct{}, 1), urgent: make(chan struct{}, 1),
		shortPolls: newTurnQueue(), longPolls: newTurnQueue(), shared: sharedEvents{},
	}
}

// deliverBacklog gives the connections their turns until ctx is canceled.
func (r *replica) deliverBacklog(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.watches.backlog.wake:
		}
		for ctx.Err() == nil && r.nextTurn() {
		}
	}
}

// nextTurn serves the connection that has waited longest. It returns false if the backlog is empty.
func (r *replica) nextTurn() (served bool) {
	var next *caller
	r.watches.with(func(t *watch.Table[*caller]) { next, served = t.Backlog.Next() })
	if served {
		next.endpoint.(*conn).takeTurn()
	}
	return served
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
	for weight.Load() > goal && r.nextTurn() {
	}
}

// publish must follow each change of t.Backlog, under the table's lock.
func (b *backlog) publish(t *watch.Table[*caller]) {
	weight := int64(t.Backlog.Weight())
	if b.weight.Swap(weight) == 0 && weight > 0 {
		select {
		case b.wake <- struct{}{}:
		default:
		}
	}
}

// takeTurn sends c some of its postponed events. The caller holds no lock.
func (c *conn) takeTurn() {
	c.replica.read(func(*store) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.appendSomePostponed()
	})
	c.wakeWriter()
}

// appendPostponed appends all postponed events and held results. It must precede a result that is
// not held, or an event that is not from [watch.Table.Fire]. The caller holds the state lock and c.mu.
func (c *conn) appendPostponed() {
	for c.watches.backlog.weight.Load() > 0 && c.appendSomePostponed() {
	}
}

// appendSomePostponed is like appendPostponed for one turn, and reports whether more events remain.
func (c *conn) appendSomePostponed() (more bool) {
	b := c.watches.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	var taken int
	c.watches.with(func(t *watch.Table[*caller]) {
		taken, more = t.Take(&c.caller, b.buffer[:])
		b.publish(t)
		for i := range taken {
			c.countFired(&b.buffer[i])
		}
	})
	for i := 0; i < taken && !c.closing; i++ {
		c.releaseResults(b.buffer[i].Event.Zxid)
		visible.Update(c.access(), c.replica.locked().Tree(), &b.buffer[i])
		c.appendVisible(b.buffer[i], b.shared)
	}
	if len(c.eventWait.results) > 0 {
		c.releaseResults(c.nextPostponed())
	}
	clear(b.buffer[:taken])
	if len(b.shared) > sharedBlocksMax || b.weight.Load() == 0 {
		clear(b.shared)
	}
	c.counters.Add(metric.WatchEvents, taken)
	if !c.closing {
		c.boundOut()
	}
	return more
}

// deliveredZxid returns the latest zxid whose events have all been appended to c. Clients take the
// zxid of any response for that. The result is only a hint unless the caller holds c.mu.
func (c *conn) deliveredZxid() znode.Zxid {
	zxid := c.replica.zxid() // first, because Apply publishes it after postponing its events
	return min(zxid, c.nextPostponed()-1)
}

// nonePostponed is later than every transaction.
const nonePostponed znode.Zxid = math.MaxUint64

// nextPostponed returns the zxid of c's oldest postponed event, or nonePostponed.
func (c *conn) nextPostponed() znode.Zxid {
	next := nonePostponed
	if c.watches.backlog.weight.Load() > 0 {
		c.watches.with(func(t *watch.Table[*caller]) {
			if oldest, behind := t.Backlog.Oldest(&c.caller); behind {
				next = oldest
			}
		})
	}
	return next
}
