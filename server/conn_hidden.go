package server

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/wire"
)

// A hiddenKey identifies a watch that has missed an event because its user lacked a permission. If
// the permission returns, the watch must fire, or its lock would hang and its cache stay outdated.
type hiddenKey struct {
	id wire.WatchID // zero for a one-shot watch, which the other fields identify

	event wire.EventType
	path  string
}

// changeEvents maps each kind of one-shot watch to the event after which it is rearmed, if hidden.
var changeEvents = map[wire.WatchKind]wire.EventType{
	wire.WatchData: wire.EventDataChanged, wire.WatchChild: wire.EventChildrenChanged,
}

// hide records that n was not sent. The caller holds c.mu.
func (c *conn) hide(n *watch.Notification) {
	e := n.Event
	key := hiddenKey{id: e.Watch}
	if e.Watch == 0 {
		key = hiddenKey{event: e.Type, path: e.Path}
		c.withheld = append(c.withheld, e)
	} else if n.Options&wire.ReportHidden == 0 || access.Reserved(e.Path) {
		return
	}
	if c.hidden == nil {
		c.hidden = map[hiddenKey]wire.Event{}
		c.watches.hiding.Store(c, nil)
	}
	c.hidden[key] = e
}

// forgetHidden drops the hidden events of the one-shot watches that e ends. The caller holds c.mu.
func (c *conn) forgetHidden(e *wire.Event) {
	if len(c.hidden) == 0 || e.Watch != 0 {
		return
	}
	for _, change := range changeEvents {
		if e.Type == change || e.Type == wire.EventDeleted {
			delete(c.hidden, hiddenKey{event: change, path: e.Path})
		}
	}
}

// rearmWithheld restores the one-shot watches whose events were withheld, because a later deletion
// may be visible. The caller holds the state lock and c.mu.
func (c *conn) rearmWithheld() {
	for _, e := range c.withheld {
		for kind, change := range changeEvents {
			if e.Type != change {
				continue
			}
			if err := (connWatches{c}).Add(kind, e.Path); err != nil {
				c.abortLocked(wire.CodeBusy, err.Error())
			}
		}
	}
	c.withheld = nil
}

// revealHidden sends the hidden events that the latest change of roles or ACLs has made visible. It
// must precede that transaction's events and replies, after which clients would ignore its zxid.
func (r *replica) revealHidden() {
	r.watches.hiding.Range(func(c, _ any) bool {
		c.(*conn).reveal()
		return true
	})
	r.deliverSkipped()
}

// reveal is revealHidden for one connection. A persistent watch gets a gap.
func (c *conn) reveal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	caller, st := c.access(), c.replica.locked()
	for key, e := range c.hidden {
		n := watch.Notification{Event: e, Options: wire.ReportHidden}
		if !visible.Event(caller, st.Tree(), &n) && !visible.Redact(caller, st.Tree(), &n) {
			continue
		}
		delete(c.hidden, key)
		if e.Watch != 0 {
			e = wire.Event{Type: wire.EventGap, From: e.Zxid - 1, Path: "/", Watch: e.Watch}
		}
		e.Zxid = st.Zxid()
		armed := true
		for kind, change := range changeEvents {
			if e.Type == change {
				armed = connWatches{c}.Remove(kind, e.Path)
			}
		}
		if armed {
			c.replica.addFired(c, watch.Notification{Event: e})
		}
	}
}
