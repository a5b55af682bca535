package disk

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

// backgroundLogDB saves updates that only append entries in the background. Dragonboat saves the
// log in the loop that handles messages, so each sync would otherwise delay the acknowledgements
// and commits of earlier entries.
//
// Raft then considers entries durable before they are. Nothing outside the process can observe
// that:
//
//   - Acknowledgements, commit indexes and Apply wait for [DurableIndex.Await].
//   - A new term or vote, a truncation, a snapshot and a membership change are saved synchronously,
//     after everything that is queued.
//   - The first entry of a term is also saved synchronously. Committing it commits older entries
//     too, whose indexes Await would report as durable too early (figure 8 of the Raft paper).
//
// A crash is therefore indistinguishable from one before the queued entries arrived. The store
// serves one replica.
type backgroundLogDB struct {
	raftio.ILogDB
	enabled atomic.Bool

	mu      sync.Mutex
	changed sync.Cond    // broadcast when a save finishes
	state   raftpb.State // latest Raft state, including queued updates
	last    uint64       // index of the last entry, including the queue; 0 if unknown
	term    uint64       // term of the last entry
	unsaved uint64       // index of the first entry that is queued or being saved, or 0

	queue         raftpb.Update // the queued updates, merged into one record
	queued, saved uint64        // numbers of updates queued and saved; drain runs while they differ
	err           error         // error of a background save; never cleared
}

func newBackgroundLogDB(db raftio.ILogDB) *backgroundLogDB {
	l := &backgroundLogDB{ILogDB: db}
	l.changed.L = &l.mu
	return l
}

// SaveRaftState implements ILogDB. Dragonboat calls it in every step, even without updates, so
// Raft promptly notices a failed save.
func (l *backgroundLogDB) SaveRaftState(updates []raftpb.Update, worker uint64) error {
	if l.enqueue(updates, worker) {
		return nil
	}
	if err := l.flush(); err != nil {
		return err
	}
	return l.ILogDB.SaveRaftState(updates, worker)
}

// enqueue queues the updates for a background save if they qualify. It returns false if the caller
// must save them synchronously. Either way, it records the new end of the log.
func (l *backgroundLogDB) enqueue(updates []raftpb.Update, worker uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	plain := l.enabled.Load() && l.err == nil && len(updates) <= 1
	for i := range updates {
		plain = l.track(&updates[i]) && plain
	}
	if !plain || len(updates) == 0 {
		return plain
	}
	u, idle := &updates[0], l.queued == l.saved
	if len(u.EntriesToSave) == 0 && idle {
		// Only the commit index changed. Let the caller save it directly, since commitSkippingLogDB
		// handles that without I/O.
		return false
	}
	if l.unsaved == 0 {
		l.unsaved = firstIndex(u)
	}
	if !raftpb.IsEmptyState(u.State) {
		l.queue.State = u.State
	}
	l.queue.ShardID, l.queue.ReplicaID = u.ShardID, u.ReplicaID
	l.queue.EntriesToSave = append(l.queue.EntriesToSave, u.EntriesToSave...)
	l.queued++
	if idle {
		go l.drain(worker)
	}
	return true
}

// track records u, and reports whether it only appends commands in the same term or moves the
// commit index.
func (l *backgroundLogDB) track(u *raftpb.Update) (plain bool) {
	plain = raftpb.IsEmptySnapshot(u.Snapshot)
	if !plain {
		l.last = 0
	}
	if !raftpb.IsEmptyState(u.State) {
		plain = plain && u.Term == l.state.Term && u.Vote == l.state.Vote
		l.state = u.State
	}
	if n := len(u.EntriesToSave); n > 0 {
		reconfigures := slices.ContainsFunc(u.EntriesToSave, func(e raftpb.Entry) bool { return e.IsConfigChange() })
		last := &u.EntriesToSave[n-1]
		plain = plain && l.last != 0 && firstIndex(u) == l.last+1 && last.Term == l.term && !reconfigures
		l.last, l.term = last.Index, last.Term
	}
	return plain
}

func firstIndex(u *raftpb.Update) uint64 {
	if len(u.EntriesToSave) == 0 {
		return 0
	}
	return u.EntriesToSave[0].Index
}

// drain saves the queue until it is empty or a save fails.
func (l *backgroundLogDB) drain(worker uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.saved < l.queued && l.err == nil {
		u, count := l.queue, l.queued
		l.queue = raftpb.Update{}
		l.mu.Unlock()
		err := l.ILogDB.SaveRaftState([]raftpb.Update{u}, worker)
		l.mu.Lock()
		l.err = err
		if err == nil {
			l.saved, l.unsaved = count, firstIndex(&l.queue)
		}
		l.changed.Broadcast()
	}
}

// await waits until no entry up to index is queued or being saved.
func (l *backgroundLogDB) await(index uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.err == nil && l.unsaved != 0 && l.unsaved <= index {
		l.changed.Wait()
	}
	return l.err
}

// flush waits until the updates queued before the call are saved.
func (l *backgroundLogDB) flush() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for count := l.queued; l.err == nil && l.saved < count; {
		l.changed.Wait()
	}
	return l.err
}

// IterateEntries implements ILogDB.
func (l *backgroundLogDB) IterateEntries(entries []raftpb.Entry, size, shard, replica, low, high, maxSize uint64) ([]raftpb.Entry, uint64, error) {
	if err := l.await(high - 1); err != nil {
		return nil, 0, err
	}
	return l.ILogDB.IterateEntries(entries, size, shard, replica, low, high, maxSize)
}

// SaveSnapshots implements ILogDB. It flushes the queue first, because a queued commit index may be
// lower than the snapshot's index and must not be saved after the snapshot.
func (l *backgroundLogDB) SaveSnapshots(updates []raftpb.Update) error {
	if err := l.flush(); err != nil {
		return err
	}
	return l.ILogDB.SaveSnapshots(updates)
}

// Close implements ILogDB.
func (l *backgroundLogDB) Close() error { return errors.Join(l.flush(), l.ILogDB.Close()) }
