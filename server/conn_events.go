package server

import (
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/wire"
)

// sendEvent sends an event that was not postponed. It returns false if c was already closing. The
// caller holds the state lock exclusively.
func (c *conn) sendEvent(n watch.Notification) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out.Closed() {
		return false
	}
	c.sendVisible(n)
	c.boundOut()
	if !c.out.Closed() {
		c.pauseIfFull()
	}
	return true
}

// sendVisible sends as much of an event as the client may see. The caller must ensure that c has no
// earlier event still in the backlog. The caller holds the state lock and c.mu.
func (c *conn) sendVisible(n watch.Notification) {
	c.countFired(&n)
	allowed := c.filterEvent(&n)
	if allowed {
		c.out.Event(n.Event.Zxid, func(out []byte) []byte { return c.protocol.appendEvent(out, n) })
	}
	c.rearmWithheld()
}

// sendSkippedEvent is like sendEvent for an event that represents changes skipped by a snapshot or
// a standby's promotion. The event is ordered after any postponed events.
func (c *conn) sendSkippedEvent(n watch.Notification) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countFired(&n)
	allowed := c.filterEvent(&n)
	if allowed {
		c.out.Follow(c.replica.locked().Zxid(), func(out []byte) []byte { return c.protocol.appendEvent(out, n) })
	}
	c.rearmWithheld()
	c.requestTurn()
	c.boundOut()
}

// countFired counts n if it fired a one-shot watch, so that the watch that replaces it gets
// priority. The caller holds c.mu.
func (c *conn) countFired(n *watch.Notification) {
	if n.Event.Watch == 0 {
		c.fired++
	}
}

// filterEvent reports whether the client may see n, redacting it if necessary. If it returns false,
// the caller must call rearmWithheld once the watch table is unlocked. The caller holds the state
// lock and c.mu.
func (c *conn) filterEvent(n *watch.Notification) bool {
	if caller, tree := c.access(), c.replica.locked().Tree(); !visible.Event(caller, tree, n) {
		if !c.protocol.traits().redactsEvents {
			return false
		}
		deliverable := visible.Redact(caller, tree, n)
		if !deliverable {
			c.hideEvent(n)
			return false
		}
	}
	c.forgetHidden(&n.Event)
	if n.Event.Type == wire.EventGap {
		c.counters.Inc(metric.WatchGaps)
	}
	return true
}
