package server

import (
	"context"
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
	weight atomic.Int64  // a copy of [watch.Backlog.Weight], stored under the watch table's lock
	wake   chan struct{} // capacity 1: there may be events
	urgent chan struct{} // capacity 1: a connection whose responses wait is taking an extra turn

	// etcd streams with much to collect queue separately, so that lock waiters overtake a burst.
	shortPolls, longPolls turnQueue

	mu     sync.Mutex // taken after caller.mu, and before any other lock
	shared outbox.Shared
	buffer [turnEvents]watch.Notification
}

func newBacklog() *backlog {
	return &backlog{
		wake: make(chan struct{}, 1), urgent: make(chan struct{}, 1),
		shortPolls: newTurnQueue(), longPolls: newTurnQueue(), shared: outbox.Shared{},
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
	c.replica.read(func(st *store) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if st.emptied { // the events cannot be checked against the nodes' ACLs
			c.abortLocked(wire.CodeNoQuorum, loadingDetail)
		}
		c.out.Turn()
		c.boundOut()
		c.capacity.Broadcast()
	})
	c.wakeWriter()
}

// hurry gives c extra turns while replies wait for its postponed events. The caller holds c.mu.
func (c *conn) hurry() {
	if c.out.HeldReplies() > 0 && !c.hurried {
		c.hurried = true
		go c.hurryEvents()
	}
}

// hurryEvents takes turns with other connections, because Apply waits for all that hold the state lock.
func (c *conn) hurryEvents() {
	urgent := c.watches.backlog.urgent
	for more := true; more; {
		urgent <- struct{}{}
		c.takeTurn()
		<-urgent
		c.mu.Lock()
		more = c.out.HeldReplies() > 0
		c.hurried = more
		c.mu.Unlock()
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
