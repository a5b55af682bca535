package server

import (
	"sync"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/server/watch"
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

	// The backlog may take as much memory as a namespace's output, which is three quarters of the
	// free memory, but at most backlogBytesMax. That is about 400,000 events without data.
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

// overfull returns the size of the backlog, and whether that exceeds its bound.
func (b *backlog) overfull() (bytes int64, over bool) {
	bytes = b.bytes.Load()
	return bytes, bytes > backlogBytesMax || b.holder.Flooded()
}

// publish must follow each change of t.Backlog, under the table's lock.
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
