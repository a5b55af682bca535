package server

import (
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/server/internal/memlimit"
	"github.com/coxswain-io/coxswain/server/internal/redirect"
)

// watchTable holds the watches of all connections.
type watchTable struct {
	mu      sync.Mutex
	table   *watch.Table[*conn]
	leaving map[*conn]*watch.Leaving[*conn] // closed connections that still have watches
	// etcd changes only under the state lock, so Apply reads it without mu.
	etcd kv.Index

	etcdWatchers map[*etcdClient]struct{} // etcd clients that have watches
	absent       memlimit.AbsentWatches
	hiding       sync.Map // its keys are the connections that have had hidden events

	backlog   *backlog
	redirects redirect.Tracker
}

func newWatchTable(l *limits, pool *budget.Pool) *watchTable {
	table := watch.NewTable[*conn]()
	table.Max, table.PerWatcher = l.WatchesMax, l.WatchesPerConnectionMax
	table.Charge = func(c *conn, bytes int) error { return c.chargeWatches(bytes, budget.Always) }
	return &watchTable{
		table: table, backlog: newBacklog(pool), leaving: map[*conn]*watch.Leaving[*conn]{}, etcdWatchers: map[*etcdClient]struct{}{},
	}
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
	done = w.table.DropSome(w.leaving[c])
	if done {
		delete(w.leaving, c)
	}
	return done
}

// drop removes all watches and postponed events of a closed connection, in steps so as not to block
// Apply.
func (w *watchTable) drop(c *conn) {
	for !w.dropSome(c) {
	}
	w.backlog.discard(c)
	w.hiding.Delete(c)
}

// absentWatchesAge is the aging interval of [memlimit.AbsentWatches]. When a watch fires, is
// removed or loses its connection, its client will probably set it again. The watch's memory
// therefore stays reserved, and unavailable for data, for one to two intervals. Nothing is reserved
// if the client closed its session.
const absentWatchesAge = 15 * time.Second

func (w *watchTable) measureAbsent(resident int64) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.absent.Measure(resident)
}

func (w *watchTable) ageAbsent() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.absent.Age()
}
