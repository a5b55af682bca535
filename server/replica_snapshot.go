package server

import (
	"io"
	"runtime"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/ports/native"
	"github.com/coxswain-io/coxswain/server/internal/treeloader"
	"github.com/coxswain-io/coxswain/wire"
)

const loadingDetail = "this server is loading a snapshot; try another server"

// After waiting d for the state lock, a snapshot may hold it for d/snapshotHoldShare. While slow
// commands are being applied, the snapshot gets the lock only once per command. If it wrote only
// one shard of the tree each time, it would not finish for hundreds of commands. The hold time is
// capped at snapshotHoldMax, because d also includes any time for which the process was stalled.
const (
	snapshotHoldShare = 8
	snapshotHoldMax   = 25 * time.Millisecond
)

// snapshot locks the state only briefly while it is written, so that writes continue.
type snapshot struct {
	replica *replica
	state   *state.Snapshot
	history *watch.Saver  // may be nil
	waited  time.Duration // total time spent waiting in Lock
	holdEnd time.Time     // see MayHold
}

// Lock and Unlock implement [state.Locker] with the shared state lock.
func (s *snapshot) Lock() {
	began := time.Now()
	s.replica.mu.RLock()
	s.lockedAfter(time.Since(began))
}

func (s *snapshot) lockedAfter(wait time.Duration) {
	s.waited += wait
	s.holdEnd = time.Now().Add(min(wait/snapshotHoldShare, snapshotHoldMax))
}

func (s *snapshot) Unlock() { s.replica.mu.RUnlock() }

// MayHold implements the optional method of [state.Locker].
func (s *snapshot) MayHold() bool { return time.Now().Before(s.holdEnd) }

// LockWait implements the optional method of [consensus.Snapshot].
func (s *snapshot) LockWait() time.Duration { return s.waited }

func (s *snapshot) WriteTo(w io.Writer, stop <-chan struct{}) error {
	if err := s.state.Consume(w, s, stop); err != nil {
		return err
	}
	return s.writeHistory(w, stop)
}

func (s *snapshot) Close() { s.replica.update(s.state.Close) }

func (r *replica) Snapshot() (consensus.Snapshot, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return &snapshot{replica: r, state: r.st.Snapshot(), history: r.saveHistory()}, nil
}

// backupSnapshot is like Snapshot, but returns nil while the state is being replaced.
func (r *replica) backupSnapshot() *snapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.st.emptied {
		return nil
	}
	return &snapshot{replica: r, state: r.st.Snapshot()}
}

// snapshotBytes estimates the size of an uncompressed snapshot.
func (r *replica) snapshotBytes() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	bytes := r.treeBytes()
	if r.savesHistory() {
		bytes += r.savedHistoryBytes()
	}
	return uint64(bytes)
}

// treeBytes is the nodes' part of snapshotBytes. The caller holds the state lock.
func (r *replica) treeBytes() int64 {
	const pathAndStatBytes = 100
	return r.st.Tree().DataBytes() + r.st.Tree().Len()*pathAndStatBytes
}

// Recover replaces the state with a snapshot, at startup or when this replica has fallen behind the
// compacted log.
func (r *replica) Recover(from io.Reader) error {
	r.freeTree()
	st, err := restoreState(from)
	if err != nil {
		return err
	}
	history, err := r.readHistory(from, st)
	if err != nil {
		return err
	}
	r.update(func() {
		before := r.st
		st.Replace(before.State)
		r.st.State, r.st.emptied = st, false
		r.timekeeper.Loaded(st.Sessions(), r.now())
		r.st.history.Load(history)
		r.budget.AbandonAll()
		r.watches.etcd.Rewind(before.Zxid())
		r.reaper.Restored(st)
		r.headroom.reset()
		r.closeRevoked()
		if r.boot != 0 {
			r.resync(&before)
		}
	})
	return nil
}

func restoreState(from io.Reader) (*state.State, error) {
	nodes := treeloader.New()
	defer nodes.Close()
	return state.RestoreWith(from, nodes)
}

// resync delivers the events that a snapshot skipped, and closes the connections whose sessions
// expired or moved.
func (r *replica) resync(before *store) {
	quiet := native.NewQuiet(r.st.State, r.st.history)
	var resuming []*conn
	deliver := func(c *conn, n watch.Notification) {
		switch e := n.Event; {
		case e.Type != wire.EventGap:
			r.addFired(c, n)
		case quiet.Skip(e.Path, true, e.From) >= e.Zxid:
		case r.st.history.Covers(e.Path, e.From):
			resuming = append(resuming, c)
		default:
			r.addFired(c, n)
		}
	}
	r.watches.with(func(t *watch.Table[*conn]) {
		t.Resync(before.Zxid(), r.st.Zxid(), before.stat, r.st.stat, deliver)
	})
	// Close these connections first, before an event advances a client's resume position past the
	// changes that it missed.
	for _, c := range resuming {
		c.skippedEntries()
		r.closeConn(c, wire.CodeNoQuorum, "this server has loaded a snapshot; reconnect to resume the watches")
	}
	r.deliverSkipped()
	r.revealHidden()
	r.proposer.SnapshotInstalled()
	r.lease.Reconcile(r.st.Sessions(), r.now())
	for _, c := range r.conns.allBound() {
		c.skippedEntries()
		id, attempt := c.session()
		switch info, ok := r.st.Sessions().Get(id); {
		case !ok:
			c.goodbye(wire.CodeSessionExpired, "the session ended while this server was behind")
		case !info.Attached || info.Server != r.me || info.Boot != r.boot || info.Attempt != attempt:
			c.sessionMoved("the session moved while this server was behind")
		// The snapshot may already include the effect of a write in c's queue. A read that is
		// queued before that write must not see the effect, so the read cannot be served.
		case c.hasReadBeforeWrite():
			c.goodbye(wire.CodeNoQuorum, loadingDetail)
		}
		r.touch(c)
	}
}

// freeTree frees the tree that a snapshot is about to replace, and sends the connected clients to
// other servers. It does nothing if the server has been serving clients and has enough memory for
// both the old and the new tree.
func (r *replica) freeTree() {
	limit, freed := r.limits.Load().MemoryLimit, false
	r.update(func() {
		if r.hasServed() && (limit == 0 || uint64(r.st.Tree().Footprint()+r.st.history.Bytes()) < limit/dropTreeShare) {
			return
		}
		r.closeSessions(wire.CodeNoQuorum, loadingDetail)
		r.st.DropNodes()
		r.budget.AbandonAll()
		r.st.history.Reset(r.st.Zxid())
		r.st.emptied, freed = true, true
	})
	if freed {
		runtime.GC() // on a busy machine, loading would outpace the background collector
	}
}
