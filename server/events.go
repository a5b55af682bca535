package server

import (
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/server/internal/visible"
	"github.com/coxswain-io/coxswain/server/watch"
	"github.com/coxswain-io/coxswain/wire"
)

// event appends an event of a change that has the given number of watchers. It returns false if c was
// already closing. The caller holds the state lock exclusively.
func (c *conn) event(n watch.Notification, watchers int, shared sharedEvents) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing {
		return false
	}
	if watchers < fanOutMin && c.backlog() < burstBytes {
		shared = nil
	}
	c.appendVisible(n, shared)
	c.boundOut()
	return true
}

// appendVisible appends as much of an event as the client may see. shared may be nil. The caller
// holds the state lock and c.mu.
func (c *conn) appendVisible(n watch.Notification, shared sharedEvents) {
	if !c.filterEvent(&n) {
		c.rearmWithheld()
		return
	}
	mark := len(c.out)
	c.protocol.appendEvent(n)
	if shared != nil {
		shared.share(c, mark)
	}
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
			c.goodbyeLocked(wire.CodeBusy, err.Error())
		}
	}
	c.withheld = nil
}
