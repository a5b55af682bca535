package server

import (
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/internal/etcd/kv"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/server/internal/native"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/server/watch"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// watchClass decides which limits apply to a change of watches.
type watchClass struct {
	priority budget.Priority
	exempt   bool // from --max-watches and the namespace's watch limit
}

var (
	newWatch      = watchClass{priority: budget.Ordinary}
	restoredWatch = watchClass{priority: budget.Restore, exempt: true}
	existingWatch = watchClass{priority: budget.Always} // it has fired, or pays for what it shares
)

// watchTable holds the watches of all connections.
type watchTable struct {
	mu      sync.Mutex
	table   *watch.Table[*caller]
	leaving map[*caller]*watch.Leaving[*caller] // closed connections that still have watches
	etcd    kv.Index                            // changed only under the state lock, so Apply reads it without mu

	backlog   *backlog
	redirects redirects
}

func newWatchTable(l *limits, pool *budget.Pool) *watchTable {
	table := watch.NewTable[*caller]()
	table.Max, table.PerWatcher, table.GroupOf = l.WatchesMax, l.WatchesPerConnectionMax, (*caller).watchGroup
	table.Charge = (*caller).chargeWatches
	return &watchTable{table: table, backlog: newBacklog(pool), leaving: map[*caller]*watch.Leaving[*caller]{}}
}

// with calls f with the table locked. f must take no other lock.
func (w *watchTable) with(f func(*watch.Table[*caller])) {
	w.mu.Lock()
	f(w.table)
	w.mu.Unlock()
}

// dropSome removes some watches of a closed connection and reports whether none are left.
func (w *watchTable) dropSome(c *caller) (done bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.leaving[c] == nil {
		w.leaving[c] = w.table.Leave(c)
	}
	if done = w.table.DropSome(w.leaving[c]); done {
		delete(w.leaving, c)
	}
	return done
}

// drop removes all watches and postponed events of a closed connection, in steps so as not to block
// Apply.
func (w *watchTable) drop(c *caller) {
	for !w.dropSome(c) {
	}
	w.backlog.discard(c)
}

// connWatches is one connection's part of the watch table. It implements native.Watches and
// zookeeper.Watches. The caller holds the state lock and conn.mu.
type connWatches struct{ c *conn }

// with is like [watchTable.with], but makes a panic in f fatal: see panic.go.
func (w connWatches) with(f func(*watch.Table[*caller])) {
	w.c.inWatches = true
	w.c.watches.with(f)
	w.c.inWatches = false
}

// change is like with, for a function that adds or removes watches.
func (w connWatches) change(class watchClass, f func(*watch.Table[*caller]) error) error {
	if w.c.local { // it serves DNS, or a stream or wait that the gateway has already admitted
		class.priority = max(class.priority, budget.Restore)
	}
	w.c.inWatches = true
	err := w.c.changeWatches(class, f)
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

// restore is like change, for watches that a session may have had on its previous connection. If they
// do not fit, it sets conn.unrestored, and the protocol decides whether to close the connection.
func (w connWatches) restore(f func(*watch.Table[*caller]) error) error {
	if !w.resuming() {
		return w.change(newWatch, f)
	}
	err := w.change(restoredWatch, f)
	if _, full := err.(*budget.Full); full {
		w.c.unrestored = err
	}
	return err
}

// Add gives priority to a watch that replaces one that has fired. It does the same for a watch on an
// ephemeral node of the session, because a holder that cannot watch its node has to give up its lock.
// The gateway watches on behalf of other sessions.
func (w connWatches) Add(kind wire.WatchKind, path string) error {
	c := w.c
	add := func(t *watch.Table[*caller]) error {
		if c.fired > 0 && !t.Has(&c.caller, kind, path) {
			c.fired--
			c.watchClass.priority = max(c.watchClass.priority, budget.Restore)
		}
		return t.Add(&c.caller, kind, path)
	}
	if owner := w.ownerOf(path); owner != 0 && (owner == c.id || c.local) {
		return w.change(watchClass{priority: budget.Resume, exempt: owner == c.id}, add)
	}
	if c.restoresByReading {
		return w.restore(add)
	}
	return w.change(newWatch, add)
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
	w.with(func(t *watch.Table[*caller]) { found = t.Has(&w.c.caller, kind, path) })
	return found
}

func (w connWatches) Remove(kind wire.WatchKind, path string) (found bool) {
	_ = w.change(newWatch, func(t *watch.Table[*caller]) error {
		found = t.Remove(&w.c.caller, kind, path)
		return nil
	})
	return found
}

func (w connWatches) RemoveID(id wire.WatchID) (found bool) {
	_ = w.change(newWatch, func(t *watch.Table[*caller]) error {
		found = t.RemoveID(&w.c.caller, id)
		return nil
	})
	return found
}

func (w connWatches) CatchUp(since znode.Zxid, list watch.List, deliver func(watch.Notification)) error {
	w.c.restoresByReading = false
	resuming := w.resuming()
	return w.restore(func(t *watch.Table[*caller]) error {
		return t.CatchUp(&w.c.caller, since, list, w.c.replica.locked().stat, func(_ *caller, n watch.Notification) {
			if resuming {
				w.c.fired++
			}
			if w.c.filterEvent(&n) {
				deliver(n)
			}
		})
	})
}

func (w connWatches) Begin(specs []wire.WatchSpec) error {
	st := w.c.replica.locked()
	quiet := native.NewQuiet(st.State, st.history)
	specs = slices.Clone(specs)
	for i, s := range specs {
		if !s.FromNow {
			specs[i].Since = quiet.Skip(s.Path, s.Mode == wire.Recursive, s.Since)
		}
	}
	begin := func(t *watch.Table[*caller]) (err error) {
		w.c.replay, err = t.Begin(&w.c.caller, specs)
		return err
	}
	if slices.ContainsFunc(specs, func(s wire.WatchSpec) bool { return !s.FromNow }) {
		return w.restore(begin)
	}
	return w.change(newWatch, begin)
}

func (w connWatches) Replaying() bool { return w.c.replay != nil }

func (w connWatches) Step(capacity int, deliver func(watch.Notification)) (done bool) {
	st := w.c.replica.locked()
	w.with(func(t *watch.Table[*caller]) {
		done = t.Step(w.c.replay, st.history, st.Zxid(), capacity, func(_ *caller, n watch.Notification) {
			if w.c.filterEvent(&n) {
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

// changeWatches calls f with the watch table locked, and reports a rejection.
func (c *caller) changeWatches(class watchClass, f func(*watch.Table[*caller]) error) (err error) {
	c.watches.with(func(t *watch.Table[*caller]) {
		limit := t.Max
		if class.exempt {
			t.Max = 0
		}
		c.watchClass = class
		err = f(t)
		c.watchClass, t.Max = existingWatch, limit
	})
	switch err.(type) {
	case *watch.Full:
		c.refused("watches", err.Error())
	case *budget.Full:
		c.refusedForMemory(err)
	case *watch.GroupFull:
		c.refusedInNamespace(tenant.Watches, err.Error())
	default:
		if err == watch.ErrTooMany {
			c.refused("watches_per_connection", err.Error())
		}
	}
	return err
}

// countFired lets c set a one-shot watch again with priority. The caller holds the watch table's lock.
func (c *caller) countFired(n *watch.Notification) {
	if n.Event.Watch == 0 {
		c.fired++
	}
}

// chargeWatches implements [watch.Table].Charge.
func (c *caller) chargeWatches(bytes int) error {
	return c.holder.Charge(c.fixedBytes+bytes, c.watchClass.priority)
}

// watchGroup implements [watch.Table].GroupOf.
func (c *caller) watchGroup() *watch.Group {
	return c.principal.Membership().WatchGroup(c.watchClass.exempt)
}
