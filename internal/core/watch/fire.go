package watch

import (
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Fire delivers or postpones the events for one transaction's changes, and removes the one-shot
// watches that fired. Rule W-1 in docs/semantics.md lists which changes trigger which watches.
func (t *Table[W]) Fire(zxid znode.Zxid, changes []znode.Change, deliver func(W, Notification)) {
	if t.count == 0 {
		return
	}
	for i := range changes {
		c := &changes[i]
		t.change++
		own, above := t.index.around(c)
		if own != nil {
			t.fireOwn(t.event(wire.EventType(c.Type), zxid, c), own, deliver)
		}
		t.index.match(c, own, above, func(a *audience[W], kind wire.EventType) {
			if t.Backlog.takes(a) {
				t.Backlog.add(a, new(t.event(kind, zxid, c)))
				return
			}
			for _, s := range *a {
				if d := (delivery[W]{watch: s, event: kind}); zxid > s.spec.Since {
					deliver(s.w, d.notification(zxid, c, t.change))
				}
			}
		})
		if above != nil {
			t.fire(wire.WatchChild, above, t.event(wire.EventChildrenChanged, zxid, c), nil, deliver)
		}
	}
}

// event returns an event of the given kind for c, the change that is being fired.
func (t *Table[W]) event(kind wire.EventType, zxid znode.Zxid, c *znode.Change) queuedEvent {
	return queuedEvent{kind: kind, zxid: zxid, number: t.change, change: *c}
}

// fireOwn notifies the one-shot watchers of the changed path. A watcher of both data and children
// gets a single event for a deletion.
func (t *Table[W]) fireOwn(e queuedEvent, own *pathWatches[W], deliver func(W, Notification)) {
	data := own.data
	t.fire(wire.WatchData, own, e, nil, deliver)
	if e.kind == wire.EventDeleted {
		t.fire(wire.WatchChild, own, e, data, deliver)
	}
}

// fire removes the one-shot watches of the given kind on a path, and delivers or postpones e for
// those of their watchers that are not in notified.
func (t *Table[W]) fire(kind wire.WatchKind, at *pathWatches[W], e queuedEvent, notified map[W]struct{}, deliver func(W, Notification)) {
	if *at.watchers(kind) == nil {
		return
	}
	n := e.oneShot()
	k := key{kind, n.Event.Path}
	var postponed *queuedEvent
	for w := range t.index.detach(k) {
		_, duplicate := notified[w]
		switch prompt := !t.Backlog.Postpone && !t.Backlog.waits(w); {
		case prompt && duplicate:
			t.forget(w, k)
		case prompt:
			t.forget(w, k)
			deliver(w, n)
		case !duplicate:
			if postponed == nil {
				postponed = new(e)
				postponed.trim(false)
			}
			t.Backlog.addOneShot(w, postponed)
		}
	}
}

// forgetFiredBy removes the one-shot watches of w that a postponed event has fired.
func (t *Table[W]) forgetFiredBy(w W, e wire.Event) {
	if e.Type != wire.EventChildrenChanged {
		t.forgetFired(w, key{wire.WatchData, e.Path})
	}
	if e.Type == wire.EventChildrenChanged || e.Type == wire.EventDeleted {
		t.forgetFired(w, key{wire.WatchChild, e.Path})
	}
}

// forgetFired removes k from the watches of w if it has fired and its event was postponed.
func (t *Table[W]) forgetFired(w W, k key) {
	mine := t.owned[w]
	if mine == nil || !t.Backlog.behind(w) {
		return
	}
	if _, counted := mine.keys[k]; counted && !t.Has(w, k.kind, k.path) {
		t.forget(w, k)
	}
}
