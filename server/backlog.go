package server

import (
	"sync"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/service/budget"
)

const (
	// promptEventsMax is how many events one Apply delivers before it postpones the rest.
	// Delivering that many takes about a millisecond.
	promptEventsMax = 2048

	// turnEvents is the maximum number of postponed events delivered to a connection in one turn.
	// Apply and the other connections' turns wait meanwhile.
	turnEvents = 256

	// backlogWeightMax is a backlog weight that takes about half a second to deliver. Above it, an
	// Apply that adds to the backlog pauses to deliver events, which slows the log to the delivery
	// rate.
	backlogWeightMax = 1 << 20

	// backlogShare limits each pause in [replica.paceLog] to delivering 1/backlogShare of the
	// backlog. The backlog can therefore grow to backlogShare times the size of one burst of
	// events.
	backlogShare = 16

	// The backlog may take as much memory as one namespace may use for unsent output, which is
	// three quarters of the free memory. backlogBytesMax caps that amount, and holds about 400,000
	// events without data.
	backlogBytesMax = 128 << 20

	// spillBytesMax limits the bytes that one Apply copies into connections' outboxes to shrink the
	// backlog. It does not apply if only one connection needs a copy.
	spillBytesMax = 4 << 20
)

// backlogAccount is the budget account charged for the backlog, which all namespaces share. It is
// not a valid namespace name.
const backlogAccount = "/backlog"

// backlog delivers the postponed events in [watch.Backlog], in small batches under the shared state
// lock. See [turnScheduler].
type backlog struct {
	// Copies of [watch.Backlog.Weight] and [watch.Backlog.Bytes], stored under the watch table's
	// lock.
	weight, bytes atomic.Int64
	holder        *budget.Holder

	mu     sync.Mutex // taken after caller.mu, and before any other lock
	buffer [turnEvents]watch.Notification
}

func newBacklog(pool *budget.Pool) *backlog {
	return &backlog{holder: pool.NewHolder(backlogAccount, nil)}
}

// overfull returns the size of the backlog, and whether that exceeds its bound.
func (b *backlog) overfull() (bytes int64, over bool) {
	bytes = b.bytes.Load()
	return bytes, bytes > backlogBytesMax || b.holder.Flooded()
}

// publish records the size of t.Backlog and charges it to the memory budget. It must be called
// after each change to t.Backlog, under the watch table's lock.
func (b *backlog) publish(t *watch.Table[*conn]) {
	b.weight.Store(int64(t.Backlog.Weight()))
	b.bytes.Store(int64(t.Backlog.Bytes()))
	b.holder.Set(budget.Output, t.Backlog.Bytes())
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
