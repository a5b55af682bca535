package server

import (
	"sync"

	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/internal/etcd/kv"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/server/watch"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// watchTable holds the watches of all connections.
type watchTable struct {
	mu      sync.Mutex
	table   *watch.Table[*conn]
	leaving map[*conn]*watch.Leaving[*conn] // closed connections that still have watches
	etcd    kv.Index                        // changed only under the state lock, so Apply reads it without mu
}

func newWatchTable(l *limits) *watchTable {
	table := watch.NewTable[*conn]()
	table.Max, table.PerWatcher, table.GroupOf = l.WatchesMax, l.WatchesPerConnectionMax, (*conn).watchGroup
	table.Charge = (*conn).chargeWatches
	return &watchTable{table: table, leaving: map[*conn]*watch.Leaving[*conn]{}}
}

// with calls f with the table locked. f must take no other lock.
func (w *watchTable) with(f func(*watch.Table[*conn])) {
	w.mu.Lock()
	f(w.table)
	w.mu.Unlock()
}

// dropSome removes some watches of a closed connection and reports whether none are left.
func (w *watchTable) dropSome(c *conn) (done bool) {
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

// drop removes all watches of a closed connection, in steps so as not to block Apply.
func (w *watchTable) drop(c *conn) {
	for !w.dropSome(c) {
	}
}

// connWatches is one connection's part of the watch table. It implements native.Watches and
// zookeeper.Watches. The caller holds the state lock and conn.mu.
type connWatches struct{ c *conn }

// with is like [watchTable.with], but makes a panic in f fatal: see panic.go.
func (w connWatches) with(f func(*watch.Table[*conn])) {
	w.c.inWatches = true
	w.c.watches.with(f)
	w.c.inWatches = false
}

// restore is like with, but lifts the namespace's limits for a session that has just reattached.
// Otherwise a failover could drop watches that lock waiters depend on.
func (w connWatches) restore(f func(*watch.Table[*conn])) {
	c := w.c
	info, _ := c.replica.locked().Sessions().Get(c.id)
	w.exemptIf(c.hello.SessionID != 0 && int64(c.now()-c.helloAt) < info.TimeoutMS, f)
}

// exemptIf is like with, but lifts the namespace's watch limit and memory share if exempt is set.
func (w connWatches) exemptIf(exempt bool, f func(*watch.Table[*conn])) {
	w.c.watchExempt = exempt
	w.with(f)
	w.c.watchExempt = false
}

func (w connWatches) Add(kind wire.WatchKind, path string) (err error) {
	w.exemptIf(w.guardsOwnNode(path), func(t *watch.Table[*conn]) { err = t.Add(w.c, kind, path) })
	return w.countRejection(err)
}

// guardsOwnNode reports whether a session under a limit owns the ephemeral node at path. A
// holder that cannot watch its node has to give up its lock. The node quota bounds these watches.
func (w connWatches) guardsOwnNode(path string) bool {
	if w.c.principal.Membership().Namespace.Watches == 0 && w.c.limits.Load().MemoryLimit == 0 {
		return false
	}
	n := w.c.replica.locked().Tree().Get(path)
	return n != nil && n.Lease() == 0 && session.ID(n.Stat().Owner) == w.c.id
}

func (w connWatches) Has(kind wire.WatchKind, path string) (found bool) {
	w.with(func(t *watch.Table[*conn]) { found = t.Has(w.c, kind, path) })
	return found
}

func (w connWatches) Remove(kind wire.WatchKind, path string) (found bool) {
	w.with(func(t *watch.Table[*conn]) { found = t.Remove(w.c, kind, path) })
	return found
}

func (w connWatches) RemoveID(id wire.WatchID) (found bool) {
	w.with(func(t *watch.Table[*conn]) { found = t.RemoveID(w.c, id) })
	return found
}

func (w connWatches) CatchUp(since znode.Zxid, list watch.List, deliver func(watch.Notification)) (err error) {
	w.restore(func(t *watch.Table[*conn]) {
		err = t.CatchUp(w.c, since, list, w.c.replica.locked().stat, func(c *conn, n watch.Notification) {
			if c.filterEvent(&n) {
				deliver(n)
			}
		})
	})
	return w.countRejection(err)
}

func (w connWatches) Begin(specs []wire.WatchSpec) (err error) {
	var replay *watch.Replay[*conn]
	w.restore(func(t *watch.Table[*conn]) { replay, err = t.Begin(w.c, specs) })
	if err == nil {
		w.c.replay = replay
	}
	return w.countRejection(err)
}

func (w connWatches) Replaying() bool { return w.c.replay != nil }

func (w connWatches) Step(capacity int, deliver func(watch.Notification)) (done bool) {
	st := w.c.replica.locked()
	w.with(func(t *watch.Table[*conn]) {
		done = t.Step(w.c.replay, st.history, st.Zxid(), capacity, func(c *conn, n watch.Notification) {
			if c.filterEvent(&n) {
				deliver(n)
			}
			c.counters.Inc(metric.WatchReplayedEvents)
		})
	})
	if done {
		w.c.replay = nil
	}
	return done
}

func (w connWatches) countRejection(err error) error {
	switch err.(type) {
	case *watch.Full:
		w.c.refused("watches", err.Error())
	case *budget.Full:
		w.c.refusedForMemory(err)
	case *watch.GroupFull:
		w.c.refusedInNamespace(tenant.Watches, err.Error())
	default:
		if err == watch.ErrTooMany {
			w.c.refused("watches_per_connection", err.Error())
		}
	}
	return err
}
