package server

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/ports/native"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// connWatches is one connection's part of the watch table. It implements native.Watches and
// zookeeper.Watches. The caller holds the state lock and conn.mu.
type connWatches struct{ c *conn }

// with is like [watchTable.with], but makes a panic in f fatal: see conn_panic.go.
func (w connWatches) with(f func(*watch.Table[*conn])) {
	w.c.inWatches = true
	w.c.watches.with(f)
	w.c.inWatches = false
}

// add is like with, for a function that adds watches of the given class.
func (w connWatches) add(class watchClass, f func(watch.Adder[*conn]) error) error {
	// Raise the priority of an in-process client's watches. Such a client serves either DNS or a
	// request that the gateway has already admitted.
	if w.c.local {
		class.priority = max(class.priority, budget.Restore)
	}
	w.c.inWatches = true
	err := w.c.addWatches(class, f)
	w.c.inWatches = false
	return err
}

// resuming reports whether the session was reattached less than its timeout ago.
func (w connWatches) resuming() bool {
	c := w.c
	if c.hello.SessionID == 0 {
		return false
	}
	info, _ := c.replica.locked().Sessions().Get(c.id)
	return int64(c.now()-c.helloAt) < info.TimeoutMS
}

// restore is like add, for watches that a session may have had on its previous connection. If they
// do not fit, it sets conn.unrestored, and the protocol decides whether to close the connection.
func (w connWatches) restore(f func(watch.Adder[*conn]) error) error {
	if !w.resuming() {
		return w.add(w.counted(newWatch), f)
	}
	err := w.add(w.counted(restoredWatch), f)
	if _, full := err.(*budget.Full); full {
		w.c.unrestored = err
	}
	return err
}

// Add sets a one-shot watch. The watch gets priority if it replaces one that has fired, or if it is
// on one of the session's ephemeral nodes, because a lock holder that cannot watch its node must
// give up the lock. In-process clients get priority on any session's ephemeral node, because the
// gateway watches on behalf of other sessions.
func (w connWatches) Add(kind wire.WatchKind, path string) error {
	c := w.c
	replaces := c.fired > 0 && !w.Has(kind, path)
	class := w.counted(newWatch)
	class.exempt = c.pooled
	class.headroom = func() (int, bool) { return w.headroom(), replaces || w.waitsFor(path) }
	if replaces {
		c.fired--
		class.priority = budget.Restore
	}
	add := func(a watch.Adder[*conn]) error { return a.Add(c, kind, path) }
	switch owner := w.ownerOf(path); {
	case owner != 0 && owner == c.id:
		class = ownWatch
	case owner != 0 && c.local:
		class.priority = budget.Resume
	case c.restoresByReading && w.resuming():
		return w.restore(add)
	}
	return w.add(class, add)
}

// ownerOf returns the session that owns an ephemeral node, or zero.
func (w connWatches) ownerOf(path string) session.ID {
	n := w.c.replica.locked().Tree().Get(path)
	if n == nil || n.Lease() != 0 {
		return 0
	}
	return session.ID(n.Stat().Owner)
}

func (w connWatches) Has(kind wire.WatchKind, path string) (found bool) {
	w.with(func(t *watch.Table[*conn]) { found = t.Has(w.c, kind, path) })
	return found
}

func (w connWatches) Remove(kind wire.WatchKind, path string) (found bool) {
	delete(w.c.hidden, hiddenChange{event: changeEvents[kind], path: path})
	w.with(func(t *watch.Table[*conn]) { found = t.Remove(w.c, kind, path) })
	return found
}

func (w connWatches) RemoveID(id wire.WatchID) (found bool) {
	w.c.forgetHiddenOf(id)
	w.with(func(t *watch.Table[*conn]) { found = t.RemoveID(w.c, id) })
	return found
}

func (w connWatches) CatchUp(since znode.Zxid, list watch.List, deliver func(watch.Notification)) error {
	w.c.restoresByReading = false
	resuming := w.resuming()
	for _, path := range list.Data {
		w.c.hideIfUnreadable(hiddenChange{event: wire.EventDataChanged, path: path})
	}
	for _, path := range list.Child {
		w.c.hideIfUnreadable(hiddenChange{event: wire.EventChildrenChanged, path: path})
	}
	return w.restore(func(a watch.Adder[*conn]) error {
		return a.CatchUp(w.c, since, list, w.lookupSince(since), func(_ *conn, n watch.Notification) {
			if resuming {
				w.c.fired++
			}
			visible.Update(w.c.access(), w.c.replica.locked().Tree(), &n)
			allowed := w.c.filterEvent(&n)
			if allowed {
				deliver(n)
			}
		})
	})
}

// lookupSince returns the node lookup for restoring watches from the zxid since. If that zxid may
// come from another cluster, the lookup reports nodes as changed, so that their watches fire (H-2).
// Only a new session can present such a zxid, because sessions do not survive a break in the
// history, such as a restore.
func (w connWatches) lookupSince(since znode.Zxid) watch.Lookup {
	st := w.c.replica.locked()
	if w.c.hello.SessionID != 0 {
		return st.stat
	}
	return func(path string) (znode.Stat, bool) {
		stat, exists := st.stat(path)
		if floor := max(st.ResumeFloor(path), st.history.Start(path)); since < floor {
			stat.Mzxid, stat.Pzxid = max(stat.Mzxid, floor), max(stat.Pzxid, floor)
		}
		return stat, exists
	}
}

func (w connWatches) Begin(specs []wire.WatchSpec) error {
	st := w.c.replica.locked()
	quiet := native.NewQuiet(st.State, st.history)
	specs = slices.Clone(specs)
	for i, s := range specs {
		if !s.FromNow {
			w.c.hideIfUnreadable(hiddenChange{s.ID, wire.EventGap, s.Path})
		}
		if !s.FromNow && s.Since >= st.ResumeFloor(s.Path) {
			specs[i].Since = quiet.Skip(s.Path, s.Mode == wire.Recursive, s.Since)
		}
	}
	begin := func(a watch.Adder[*conn]) (err error) {
		w.c.replay, err = a.Begin(w.c, specs)
		if err == nil {
			w.c.replay.Floor = func(path string) znode.Zxid { return w.c.replica.locked().ResumeFloor(path) }
		}
		return err
	}
	if slices.ContainsFunc(specs, func(s wire.WatchSpec) bool { return !s.FromNow }) {
		return w.restore(begin)
	}
	class := w.counted(newWatch)
	class.headroom = func() (int, bool) { return w.headroom(), len(specs) == 1 && w.waitsFor(specs[0].Path) }
	return w.add(class, begin)
}

func (w connWatches) Replaying() bool { return w.c.replay != nil }

func (w connWatches) Step(capacity int, deliver func(watch.Notification)) (done bool) {
	st := w.c.replica.locked()
	w.with(func(t *watch.Table[*conn]) {
		done = t.Step(w.c.replay, st.history, st.Zxid(), capacity, func(_ *conn, n watch.Notification) {
			allowed := w.c.filterEvent(&n)
			if allowed {
				deliver(n)
			}
			w.c.counters.Inc(metric.WatchReplayedEvents)
		})
	})
	if done {
		w.c.replay = nil
	}
	return done
}
