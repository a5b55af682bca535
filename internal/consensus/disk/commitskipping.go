package disk

import (
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

// commitSkippingLogDB skips updates that only advance the commit index. It saves that index with
// the next update that contains entries, a snapshot, a new term or a new vote. The disk thus always
// looks as if the process had crashed right after that update; the package comment explains why
// that is safe.
//
// Saves are serialized. tan writes a record and syncs its newest segment in separate steps, so a
// segment started in between would leave the record unsynced. cutSegments relies on at most one
// record being unsynced.
//
// The promoted methods do not touch the Raft state.
type commitSkippingLogDB struct {
	raftio.ILogDB
	home string // the log store's directory; if empty, snapshot paths are used as recorded

	mu sync.Mutex // held while anything is saved, and while entries are read
	// states holds each replica's latest state. Term and vote match the disk, but the commit index
	// may be newer. Guarded by mu.
	states map[raftio.NodeInfo]raftpb.State
	saves  []raftpb.Update // reused, empty between calls; guarded by mu
}

func newCommitSkippingLogDB(db raftio.ILogDB, home string) *commitSkippingLogDB {
	return &commitSkippingLogDB{ILogDB: db, home: home, states: make(map[raftio.NodeInfo]raftpb.State)}
}

// SaveRaftState implements ILogDB. It neither modifies nor retains updates.
func (l *commitSkippingLogDB) SaveRaftState(updates []raftpb.Update, worker uint64) error {
	if sendsEntries(updates) {
		// Yield before the sync, so that the goroutines that send the entries run on this thread
		// now instead of having to wake another.
		runtime.Gosched()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, u := range updates {
		replica := raftio.GetNodeInfo(u.ShardID, u.ReplicaID)
		known := l.states[replica]
		if raftpb.IsEmptyState(u.State) { // an empty state means unchanged
			u.State = known
		} else {
			l.states[replica] = u.State
		}
		if len(u.EntriesToSave) > 0 || !raftpb.IsEmptySnapshot(u.Snapshot) || u.Term != known.Term || u.Vote != known.Vote {
			l.saves = append(l.saves, u)
		}
	}
	return l.save(worker)
}

// sendsEntries reports whether updates send entries to other replicas, which a leader does before
// saving them.
func sendsEntries(updates []raftpb.Update) bool {
	return slices.ContainsFunc(updates, func(u raftpb.Update) bool {
		return slices.ContainsFunc(u.Messages, func(m raftpb.Message) bool { return m.Type == raftpb.Replicate && len(m.Entries) > 0 })
	})
}

// SaveSnapshots implements ILogDB. Dragonboat may save a snapshot before the commit index that
// covers it. A store whose commit index is below its snapshot cannot be reopened, so both are saved
// in one record.
func (l *commitSkippingLogDB) SaveSnapshots(updates []raftpb.Update) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, u := range updates {
		if raftpb.IsEmptySnapshot(u.Snapshot) {
			continue
		}
		replica := raftio.GetNodeInfo(u.ShardID, u.ReplicaID)
		state := l.states[replica]
		if !raftpb.IsEmptyState(state) {
			state.Commit = max(state.Commit, u.Snapshot.Index)
			l.states[replica] = state
		}
		l.saves = append(l.saves, raftpb.Update{ShardID: u.ShardID, ReplicaID: u.ReplicaID, State: state, Snapshot: u.Snapshot})
	}
	return l.save(snapshotWorker)
}

// snapshotWorker is the worker ID passed to tan when saving snapshots. The ID selects buffers in
// tan that only one goroutine may use at a time, which commitSkippingLogDB.mu ensures.
const snapshotWorker = 1

// save writes the updates in l.saves to the underlying store. After an error the disk contents are
// unknown, so it clears the cached states, which keeps the next update from being skipped.
func (l *commitSkippingLogDB) save(worker uint64) error {
	if len(l.saves) == 0 {
		return nil
	}
	err := l.ILogDB.SaveRaftState(l.saves, worker)
	clear(l.saves)
	l.saves = l.saves[:0]
	if err != nil {
		clear(l.states)
	}
	return err
}

// ReadRaftState implements ILogDB. It returns the newest state, saved or not.
func (l *commitSkippingLogDB) ReadRaftState(shard, replica, lastIndex uint64) (raftio.RaftState, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	read, err := l.ILogDB.ReadRaftState(shard, replica, lastIndex)
	if err != nil {
		return read, err
	}
	id := raftio.GetNodeInfo(shard, replica)
	if newest, known := l.states[id]; known {
		read.State = newest
	} else if !raftpb.IsEmptyState(read.State) {
		l.states[id] = read.State
	}
	return read, nil
}

// GetSnapshot implements ILogDB. It corrects the recorded path, because the data directory may have
// moved and a leader panics if it cannot find a snapshot that it must send.
func (l *commitSkippingLogDB) GetSnapshot(shard, replica uint64) (raftpb.Snapshot, error) {
	snapshot, err := l.ILogDB.GetSnapshot(shard, replica)
	if err == nil && l.home != "" && snapshot.Filepath != "" {
		snapshot.Filepath = movedSnapshot(snapshot.Filepath, l.home)
	}
	return snapshot, err
}

// movedSnapshot returns a snapshot file's current path:
// snapshot-part-P/snapshot-S-R/snapshot-I/snapshot-I.gbsnap under home.
func movedSnapshot(path, home string) string {
	const names = 4
	parts := strings.Split(filepath.ToSlash(path), "/")
	return filepath.Join(home, filepath.Join(parts[max(0, len(parts)-names):]...))
}

// IterateEntries implements ILogDB. It blocks saves while it reads, because tan reads to the end of
// a file and would report a partly written record as corruption.
func (l *commitSkippingLogDB) IterateEntries(entries []raftpb.Entry, size, shard, replica, low, high, maxSize uint64) ([]raftpb.Entry, uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ILogDB.IterateEntries(entries, size, shard, replica, low, high, maxSize)
}

// RemoveEntriesTo implements ILogDB. It need not save the commit index first, because the entries
// precede a snapshot that was saved with a commit index that covers them.
func (l *commitSkippingLogDB) RemoveEntriesTo(shard, replica, index uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ILogDB.RemoveEntriesTo(shard, replica, index)
}

// RemoveNodeData implements ILogDB.
func (l *commitSkippingLogDB) RemoveNodeData(shard, replica uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.states, raftio.GetNodeInfo(shard, replica))
	return l.ILogDB.RemoveNodeData(shard, replica)
}

// ImportSnapshot implements ILogDB. It replaces all of the replica's data, including its term and
// vote.
func (l *commitSkippingLogDB) ImportSnapshot(snapshot raftpb.Snapshot, replica uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.states, raftio.GetNodeInfo(snapshot.ShardID, replica))
	return l.ILogDB.ImportSnapshot(snapshot, replica)
}

// Close implements ILogDB. It does not save the latest commit index: tan would sync the index file
// but not the record that it points to, so a power failure could lose the term and vote.
func (l *commitSkippingLogDB) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ILogDB.Close()
}
