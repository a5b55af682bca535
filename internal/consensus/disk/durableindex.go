package disk

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

// DurableIndex tracks the last entry index and the latest term that a replica has on disk. The zero
// value is ready to use, and it is safe for concurrent use.
type DurableIndex struct {
	index    atomic.Uint64
	term     atomic.Uint64
	change   atomic.Uint64 // index of the first membership change whose commit is not synced, or 0
	removal  atomic.Uint64 // index of the first such change that removes this replica, or 0
	backlog  atomic.Uint64
	applyLag atomic.Int64
	saving   atomic.Pointer[time.Time] // when the running save began, or nil
	db       raftio.ILogDB             // the underlying log store, for ReadEnd

	background *backgroundLogDB
	// synced is the callback set by OnSync, and may be nil.
	synced     func(entries []raftpb.Entry)
	readFailed func(error) // set by OnReadError; may be nil
}

// OnSync makes the log store call f with the entries of each sync. OnSync must be called before the
// store is created. f must neither block nor retain the entries.
func (d *DurableIndex) OnSync(f func(entries []raftpb.Entry)) { d.synced = f }

// SaveInBackground sets whether Raft may continue while appended entries are synced. The log store
// must have been created. The caller must use Await before it acts on an entry.
func (d *DurableIndex) SaveInBackground(on bool) { d.background.enabled.Store(on) }

// Await waits until the entries up to index that Raft has passed to the log store are on disk. If
// it returns an error, they may never reach the disk.
func (d *DurableIndex) Await(index uint64) error {
	if d.background == nil {
		return nil
	}
	return d.background.await(index)
}

// Load returns the index of the last entry on disk.
func (d *DurableIndex) Load() uint64 { return d.index.Load() }

// CommitLimit returns the highest commit index that this replica may send to others. It stops
// before any entry that is not on disk, and before any membership change whose commit is not on
// disk.
func (d *DurableIndex) CommitLimit() uint64 {
	// Load index before change. d.change is set before the entry of a membership change is saved,
	// so if the loaded index includes such an entry, the load below is certain to see it.
	limit := d.index.Load()
	if change := d.change.Load(); change != 0 {
		return min(limit, change-1)
	}
	return limit
}

// OwnRemoval returns the index of an uncommitted entry that removes this replica, or 0.
func (d *DurableIndex) OwnRemoval() uint64 { return d.removal.Load() }

// Backlog returns the size in bytes of the entries that Raft holds in memory until they are
// applied. It returns 0 while none of them is committed, because the replica must then keep
// accepting messages in order to make progress.
func (d *DurableIndex) Backlog() uint64 { return d.backlog.Load() }

// ApplyLag returns how long committed entries currently wait to be applied.
func (d *DurableIndex) ApplyLag() time.Duration { return time.Duration(d.applyLag.Load()) }

// Saving returns how long the running save has taken, or 0. Besides its write and sync, a save may
// wait for a compaction, or close a log file and prepare the next.
func (d *DurableIndex) Saving(now time.Time) time.Duration {
	if began := d.saving.Load(); began != nil {
		return now.Sub(*began)
	}
	return 0
}

// Term returns the latest term on disk. It is updated before a vote in that term is sent.
func (d *DurableIndex) Term() uint64 { return d.term.Load() }

// durableIndexLogDB wraps a store and keeps a [DurableIndex] up to date.
type durableIndexLogDB struct {
	raftio.ILogDB
	durable *DurableIndex
}

// SaveRaftState implements ILogDB.
func (l durableIndexLogDB) SaveRaftState(updates []raftpb.Update, worker uint64) error {
	l.durable.saving.Store(new(time.Now()))
	defer l.durable.saving.Store(nil)
	if err := l.ILogDB.SaveRaftState(updates, worker); err != nil {
		return err
	}
	for _, u := range updates {
		if !raftpb.IsEmptyState(u.State) {
			l.durable.term.Store(u.Term)
		}
		if n := len(u.EntriesToSave); n > 0 {
			l.durable.index.Store(u.EntriesToSave[n-1].Index)
			if synced := l.durable.synced; synced != nil {
				synced(u.EntriesToSave)
			}
		} else if !raftpb.IsEmptySnapshot(u.Snapshot) {
			l.durable.index.Store(u.Snapshot.Index)
		}
	}
	return nil
}

// ReadEnd returns a replica's durable term, vote and last entry. The log store must have been
// created.
func (d *DurableIndex) ReadEnd(shard, replica uint64) (state raftpb.State, last raftpb.Entry, err error) {
	snapshot, err := d.db.GetSnapshot(shard, replica)
	if err != nil {
		return state, last, err
	}
	last.Index, last.Term = snapshot.Index, snapshot.Term
	log, err := d.db.ReadRaftState(shard, replica, snapshot.Index)
	if errors.Is(err, raftio.ErrNoSavedLog) {
		return state, last, nil
	}
	if err != nil || log.EntryCount == 0 {
		return log.State, last, err
	}
	entries, err := readEntry(d.db, shard, replica, log.FirstIndex+log.EntryCount-1)
	if err != nil {
		return log.State, last, err
	}
	return log.State, entries[0], nil
}

// ReadRaftState implements ILogDB. Dragonboat calls it at startup, before sending any message.
func (l durableIndexLogDB) ReadRaftState(shard, replica, snapshot uint64) (raftio.RaftState, error) {
	read, err := l.ILogDB.ReadRaftState(shard, replica, snapshot)
	if err == nil {
		l.durable.term.Store(read.State.Term)
	}
	if err == nil && read.EntryCount > 0 {
		l.durable.index.Store(read.FirstIndex + read.EntryCount - 1)
	} else if err == nil {
		l.durable.index.Store(snapshot)
	}
	return read, err
}
