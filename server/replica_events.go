package server

import (
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/znode"
)

// notifyWatchers passes a transaction to the watches of all protocols, and records it in the
// history for watches that resume later.
func (r *replica) notifyWatchers(zxid znode.Zxid, changes []znode.Change) {
	r.fire(zxid, changes)
	etcdWatched := r.watches.etcd.Notify(zxid, changes)
	if etcdWatched {
		// Read the clock again, because a large transaction takes seconds to apply.
		r.st.history.AppendWatched(zxid, changes, int64(r.now()))
	} else {
		r.st.history.Append(zxid, changes, int64(r.st.appliedAt))
	}
	for i := range changes {
		// Only a namespace's record protects its nodes, so their history must end with the record.
		if name, ok := strings.CutPrefix(changes[i].Path, access.NamespaceRoot+"/"); ok && changes[i].New == nil {
			r.st.history.Conceal(access.NamespacePath(name))
		}
	}
}

// fire delivers the events of one transaction. It unlocks the watch table after each change,
// because there can be 100,000 changes with many watchers each.
func (r *replica) fire(zxid znode.Zxid, changes []znode.Change) {
	for i, watched := 0, true; i < len(changes) && watched; i++ {
		r.watches.with(func(t *watch.Table[*conn]) {
			t.Backlog.Postpone = r.delivered >= promptEventsMax
			t.Fire(zxid, changes[i:i+1], r.addFired)
			r.watches.backlog.publish(t)
			// Keep going while events are buffered, even if the table is empty: deliverFired sets a
			// one-shot watch again if it withholds the watch's event from the client.
			watched = t.Len() > 0 || len(r.firing) > 0
		})
		r.deliverFired()
	}
}

// fired buffers an event, because conn.mu cannot be taken under the watch table's lock.
type fired struct {
	conn         *conn
	notification watch.Notification
}

func (r *replica) addFired(c *conn, n watch.Notification) {
	r.firing = append(r.firing, fired{c, n})
}

// deliverSkipped is like deliverFired for events that represent changes skipped by a snapshot or a
// standby's promotion. They must be ordered after any postponed events.
func (r *replica) deliverSkipped() {
	for _, f := range r.firing {
		f.conn.sendSkippedEvent(f.notification)
		r.touch(f.conn)
	}
	r.endFiring()
}

func (r *replica) deliverFired() {
	if len(r.firing) == 0 {
		return
	}
	for i := range r.firing {
		c := r.firing[i].conn
		open := c.sendEvent(r.firing[i].notification)
		if open {
			r.touch(c)
		} else {
			c.wakeWriter()
			r.watches.dropSome(c) // so that a closed connection soon stops matching
		}
	}
	r.endFiring()
}

func (r *replica) endFiring() {
	r.counters.Add(metric.WatchEvents, len(r.firing))
	r.delivered += len(r.firing)
	clear(r.firing)
	r.firing = r.firing[:0]
}
