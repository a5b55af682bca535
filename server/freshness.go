package server

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// ageEvery is the interval of the periodic read barrier.
	ageEvery = time.Second

	// stalledAfter is how long a server waits for the quorum before it accepts logins for stale
	// reads based on its local state alone. It is shorter than ageEvery, so that stale reads
	// continue without a pause when the quorum is lost.
	stalledAfter = ageEvery * 3 / 4
)

// freshness tracks how far the local state may lag behind the cluster.
type freshness struct {
	*env
	raft     *raftLog
	replica  *replica
	proposer *proposer.Proposer[waiter]

	upToDateAt atomic.Int64 // when the state was last known to be current; -1 if never
	passedAt   atomic.Int64 // when the periodic barrier last succeeded
	probing    atomic.Bool  // the periodic barrier is in flight
	probedAt   atomic.Int64 // when the periodic barrier was last requested
	abandoned  atomic.Int64 // barriers in flight that awaitCurrent has given up on
}

func newFreshness(e *env, raft *raftLog, r *replica, p *proposer.Proposer[waiter]) *freshness {
	f := &freshness{env: e, raft: raft, replica: r, proposer: p}
	f.upToDateAt.Store(-1)
	return f
}

// probe requests the periodic read barrier, unless the previous barrier is still in flight.
func (f *freshness) probe(now session.Mono) {
	inFlight := f.probing.Swap(true)
	if !inFlight {
		f.probedAt.Store(int64(now))
		f.raft.Barrier(f)
	}
}

// BarrierDone implements consensus.Waiter for probe.
func (f *freshness) BarrierDone(_ bool, err error) {
	if err == nil {
		f.passedAt.Store(int64(f.now()))
		f.upToDateAt.Store(f.probedAt.Load())
	}
	f.probing.Store(false)
}

// ageMS returns an upper bound on the staleness of the state. To report the age of a read's result,
// call ageMS without releasing the state lock under which the read ran.
func (f *freshness) ageMS() int64 {
	at := f.upToDateAt.Load()
	if at < 0 {
		return wire.AgeUnknown
	}
	return int64(f.now()) - at
}

// cutOffFor returns the time since the periodic barrier last passed, or 0 if it never has. It drops
// as soon as an outage ends. ageMS does not, because it counts from when the barrier was requested,
// which may have been at the start of the outage.
func (f *freshness) cutOffFor() time.Duration {
	if f.upToDateAt.Load() < 0 {
		return 0
	}
	return time.Duration(int64(f.now())-f.passedAt.Load()) * time.Millisecond
}

// wasCurrent reports whether the server has caught up with an initialized cluster since it started.
func (f *freshness) wasCurrent() bool {
	return isClosed(f.replica.raised) && (f.upToDateAt.Load() >= 0 || f.replica.hasServed())
}

// recentlyCurrent reports whether the periodic read barrier is passing on schedule, so that the
// state is at most 2 s old.
func (f *freshness) recentlyCurrent() bool {
	age := f.ageMS()
	return f.wasCurrent() && age != wire.AgeUnknown && age <= 2*ageEvery.Milliseconds()
}

// stalled reports whether the server appears to be cut off from the quorum rather than catching up:
// its periodic read barrier is overdue and it is applying nothing.
func (f *freshness) stalled() (stalled bool) {
	f.replica.read(func(st *store) {
		since := max(f.probedAt.Load(), int64(st.appliedAt))
		stalled = f.probing.Load() && int64(f.now())-since >= stalledAfter.Milliseconds()
	})
	return stalled
}

// replayed reports whether the server has applied the committed entries that it started with.
func (f *freshness) replayed() bool {
	return f.upToDateAt.Load() >= 0 || f.raft.Replayed()
}

// awaitCurrent waits until the cluster is initialized and the state contains every write that was
// acknowledged before the call. It returns false if the log does not respond in time.
func (f *freshness) awaitCurrent() bool { return f.passBarrier(f.awaitLog) }

// passBarrier is like awaitCurrent, but calls await to wait for the barrier, so the caller decides
// when to give up.
func (f *freshness) passBarrier(await func(done <-chan struct{}) bool) bool {
	if !f.awaitLog(f.replica.raised) {
		return false
	}
	if f.abandoned.Load() >= int64(f.limits.Load().ConnectionsMax)+int64(max(0, f.config.OtherFiles)) {
		return false
	}
	b := &countedBarrier{done: make(chan struct{}), abandoned: &f.abandoned}
	f.raft.Barrier(b)
	if await(b.done) {
		return b.err == nil
	}
	f.abandoned.Add(1)
	b.release()
	return false
}

// awaitLog waits for done to be closed, and reports whether it was. It gives up when this server's
// entries stop being applied. It also gives up once the entries that this server had pending at the
// call, and at least two entries, have been applied. If done is still open by then, the awaited
// proposal must have arrived inside a snapshot, which notifies no waiters.
func (f *freshness) awaitLog(done <-chan struct{}) bool {
	return f.awaitLogWithin(done, f.raft.progressTimeout())
}

// awaitLogWithin is like awaitLog, but first checks for progress after the given timeout.
func (f *freshness) awaitLogWithin(done <-chan struct{}, timeout time.Duration) bool {
	if f.raft.DiskStalled() {
		return false
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	made, first := f.proposer.Progress()
	for before := first; ; timer.Reset(f.raft.progressTimeout()) {
		select {
		case <-done:
			return true
		case <-timer.C:
		}
		_, applied := f.proposer.Progress()
		if isClosed(done) {
			return true
		}
		if applied == before || applied >= max(made, first+2) {
			return false
		}
		before = applied
	}
}

// noQuorum explains why awaitLog failed.
func (f *freshness) noQuorum() string {
	if f.raft.DiskStalled() {
		return diskStalledDetail
	}
	if leader, _, known := f.raft.Leader(); known {
		return fmt.Sprintf("server %d timed out after %v waiting for the log; server %d is the leader", f.me, f.raft.progressTimeout().Round(time.Millisecond), leader)
	}
	return fmt.Sprintf("server %d knows no leader. If this lasts, check that a majority of the servers is running, and that their Raft addresses are correct", f.me)
}

// countedBarrier waits at a read barrier. The log retains the barrier even after its client has
// given up. Without a quorum, clients keep retrying and abandoned barriers accumulate, so they are
// counted and passBarrier limits their number.
type countedBarrier struct {
	done      chan struct{}
	err       error // set before done is closed
	released  atomic.Bool
	abandoned *atomic.Int64
}

// release is called when the barrier completes, and when its client gives up. If both happen, the
// second call removes b from the abandoned count.
func (b *countedBarrier) release() {
	wasReleased := b.released.Swap(true)
	if wasReleased {
		b.abandoned.Add(-1)
	}
}

// BarrierDone implements consensus.Waiter.
func (b *countedBarrier) BarrierDone(_ bool, err error) {
	b.release()
	b.err = err
	close(b.done)
}
