package server

import (
	"maps"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/wire"
)

// hiddenMax limits a connection's hidden changes, which Apply checks whenever a permission changes.
const hiddenMax = 1000

// A hiddenChange records that a watch may have missed an event because its node is unreadable.
// If the permission returns, the watch must fire, or its lock would hang and its cache stay outdated.
type hiddenChange struct {
	id    wire.WatchID   // zero for a one-shot watch
	event wire.EventType // what to send; a persistent watch gets a gap
	path  string         // the watched node
}

// changeEvents maps each kind of one-shot watch to the event after which it is rearmed, if hidden.
var changeEvents = map[wire.WatchKind]wire.EventType{
	wire.WatchData: wire.EventDataChanged, wire.WatchChild: wire.EventChildrenChanged,
}

// hideEvent records that n was not sent. Like the other methods of conn in this file, it needs the
// state lock and c.mu.
func (c *conn) hideEvent(n *watch.Notification) {
	if e := &n.Event; e.Watch == 0 {
		c.withheld = append(c.withheld, *e)
		c.hide(hiddenChange{event: e.Type, path: e.Path})
	} else {
		c.hideIfUnreadable(hiddenChange{e.Watch, wire.EventGap, n.Root})
	}
}

// hideIfUnreadable records h if the watched node itself is unreadable. It is also called for each
// restored watch, because the previous connection may have hidden its events.
func (c *conn) hideIfUnreadable(h hiddenChange) {
	if c.protocol.traits().redactsEvents && !c.mayRead(h.path) {
		c.hide(h)
	}
}

func (c *conn) mayRead(path string) bool {
	return visible.Path(c.access(), c.replica.locked().Tree(), path)
}

func (c *conn) hide(h hiddenChange) {
	if c.hidden == nil {
		c.hidden = map[hiddenChange]struct{}{}
		c.watches.hiding.Store(c, nil)
	}
	if len(c.hidden) < hiddenMax {
		c.hidden[h] = struct{}{}
	}
}

// forgetHidden drops the hidden changes of the one-shot watches that e ends.
func (c *conn) forgetHidden(e *wire.Event) {
	if len(c.hidden) == 0 || e.Watch != 0 {
		return
	}
	for _, change := range changeEvents {
		if e.Type == change || e.Type == wire.EventDeleted {
			delete(c.hidden, hiddenChange{event: change, path: e.Path})
		}
	}
}

func (c *conn) forgetHiddenOf(id wire.WatchID) {
	maps.DeleteFunc(c.hidden, func(h hiddenChange, _ struct{}) bool { return h.id == id })
}

// rearmWithheld restores the one-shot watches whose events were withheld, because a later deletion
// may be visible.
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

// revealHidden sends the hidden changes that the latest change of roles or ACLs has made visible. It
// must precede that transaction's events and replies, after which clients would ignore its zxid.
func (r *replica) revealHidden() {
	r.watches.hiding.Range(func(key, _ any) bool {
		c := key.(*conn)
		c.mu.Lock()
		defer c.mu.Unlock()
		for h := range c.hidden {
			c.reveal(h)
		}
		return true
	})
	r.deliverSkipped()
}

func (c *conn) reveal(h hiddenChange) {
	showsExistence := h.event == wire.EventCreated || h.event == wire.EventDeleted // see [visible.Redact]
	if !c.mayRead(h.path) && !(showsExistence && c.access().MayAsk(h.path)) {
		return
	}
	st := c.replica.locked()
	isAbsent := st.Tree().Get(h.path) == nil
	if h.id != 0 && isAbsent && !c.access().AllowedThroughout(access.Read, h.path) {
		return // an open cluster lets anyone read an absent node, which says nothing about its past
	}
	delete(c.hidden, h)
	for kind, change := range changeEvents {
		if h.event == change && (isAbsent || !(connWatches{c}).Remove(kind, h.path)) {
			return // the watch has ended, or is about to report the deletion
		}
	}
	e := wire.Event{Type: h.event, Zxid: st.Zxid(), Path: h.path, Watch: h.id}
	if h.id != 0 {
		e.From, e.Path = e.Zxid-1, "/"
	}
	c.replica.addFired(c, watch.Notification{Event: e})
}
