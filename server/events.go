package server

import (
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/server/internal/outbox"
	"github.com/coxswain-io/coxswain/server/internal/visible"
	"github.com/coxswain-io/coxswain/server/watch"
	"github.com/coxswain-io/coxswain/wire"
)

// Connections share the events of a change that has at least fanOutMin watchers. Beyond burstBytes
// of output, they share all, because a private buffer grows by copying.
const (
	fanOutMin  = 8
	burstBytes = 256 << 10
)

// event sends an event of a change that has the given number of watchers. It returns false if c was
// already closing. The caller holds the state lock exclusively.
func (c *conn) event(n watch.Notification, watchers int, shared outbox.Shared) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out.Closed() {
		return false
	}
	if watchers < fanOutMin && c.out.Queued() < burstBytes {
		shared = nil
	}
	c.sendVisible(n, shared)
	c.boundOut()
	return true
}

// sendVisible sends as much of an event as the client may see. No postponed event may precede it.
// shared may be nil. The caller holds the state lock and c.mu.
func (c *conn) sendVisible(n watch.Notification, shared outbox.Shared) {
	if c.filterEvent(&n) {
		c.out.Event(n.Event.Zxid, shared, func(out []byte) []byte { return c.protocol.appendEvent(out, n) })
	}
	c.rearmWithheld()
}

// skippedEvent is like event for one that stands for a break or a snapshot, and so follows the
// postponed events.
func (c *conn) skippedEvent(n watch.Notification) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.filterEvent(&n) {
		c.out.Follow(c.replica.locked().Zxid(), func(out []byte) []byte { return c.protocol.appendEvent(out, n) })
	}
	c.rearmWithheld()
	c.requestTurn()
	c.boundOut()
}

// filterEvent reports whether the client may see n, redacting it if necessary. If not, the caller
// must call rearmWithheld once the watch table is unlocked. The caller holds the state lock and
// c.mu.
func (c *conn) filterEvent(n *watch.Notification) bool {
	if caller, tree := c.access(), c.replica.locked().Tree(); !visible.Event(caller, tree, n) {
		if !c.protocol.traits().redactsEvents {
			return false
		}
		if !visible.Redact(caller, tree, n) {
			if n.Event.Watch == 0 {
				c.withheld = append(c.withheld, n.Event)
			}
			return false
		}
	}
	if n.Event.Type == wire.EventGap {
		c.counters.Inc(metric.WatchGaps)
	}
	return true
}

// rearmWithheld restores the one-shot watches whose events were withheld, because the client is
// still waiting for them. The caller holds the state lock and c.mu.
func (c *conn) rearmWithheld() {
	for _, e := range c.withheld {
		var err error
		switch e.Type {
		case wire.EventDataChanged:
			err = connWatches{c}.Add(wire.WatchData, e.Path)
		case wire.EventChildrenChanged:
			err = connWatches{c}.Add(wire.WatchChild, e.Path)
		}
		if err != nil {
			c.abortLocked(wire.CodeBusy, err.Error())
		}
	}
	c.withheld = nil
}
