package disk

import (
	"fmt"
	"slices"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

// membershipLogDB syncs the commit index when it reaches a membership change. Dragonboat changes
// the membership on commit, so a replica that forgot the commit would go back to the old voters,
// some of which may be gone. Until that sync, [DurableIndex.CommitLimit] hides the commit from
// peers.
//
// The store serves one replica, and only Raft's goroutine calls these methods.
type membershipLogDB struct {
	*backgroundLogDB
	durable *DurableIndex

	last    uint64   // index of the last entry
	pending []change // membership changes whose commit is not synced, in log order
}

type change struct {
	index       uint64
	removesSelf bool
}

// SaveRaftState implements ILogDB.
func (l *membershipLogDB) SaveRaftState(updates []raftpb.Update, worker uint64) error {
	if len(updates) == 0 {
		return l.backgroundLogDB.SaveRaftState(updates, worker)
	}
	u := &updates[0]
	if !raftpb.IsEmptySnapshot(u.Snapshot) {
		l.truncate(0)
	}
	l.append(u.ReplicaID, u.EntriesToSave)
	if len(l.pending) == 0 || u.Commit < l.pending[0].index {
		return l.backgroundLogDB.SaveRaftState(updates, worker)
	}
	if len(u.EntriesToSave) == 0 {
		// tan does not sync a record that only advances the commit index. Save the last entry again
		// with it to force a sync.
		last, err := l.read(u.ShardID, u.ReplicaID, l.last)
		if err != nil {
			return err
		}
		updates = slices.Clone(updates)
		updates[0].EntriesToSave = last
	}
	if err := l.backgroundLogDB.SaveRaftState(updates, worker); err != nil {
		return err
	}
	if err := l.flush(); err != nil {
		return err
	}
	l.setPending(slices.DeleteFunc(l.pending, func(c change) bool { return c.index <= u.Commit }))
	return nil
}

// ReadRaftState implements ILogDB. Dragonboat calls it at startup.
func (l *membershipLogDB) ReadRaftState(shard, replica, snapshot uint64) (raftio.RaftState, error) {
	log, err := l.backgroundLogDB.ReadRaftState(shard, replica, snapshot)
	for next := max(log.State.Commit, snapshot) + 1; err == nil && next < log.FirstIndex+log.EntryCount; next++ {
		var entry []raftpb.Entry
		entry, err = l.read(shard, replica, next)
		l.append(replica, entry)
	}
	return log, err
}

// read returns a slice of the one entry at index.
func (l *membershipLogDB) read(shard, replica, index uint64) ([]raftpb.Entry, error) {
	return readEntry(l.backgroundLogDB, shard, replica, index)
}

func readEntry(db raftio.ILogDB, shard, replica, index uint64) ([]raftpb.Entry, error) {
	entries, _, err := db.IterateEntries(nil, 0, shard, replica, index, index+1, replayBytesMax)
	if err == nil && len(entries) != 1 {
		return nil, fmt.Errorf("log entry %d is missing", index)
	}
	return entries, err
}

func (l *membershipLogDB) append(self uint64, entries []raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	l.truncate(entries[0].Index)
	l.last = entries[len(entries)-1].Index
	for i := range entries {
		if e := &entries[i]; e.IsConfigChange() {
			var c raftpb.ConfigChange
			removesSelf := c.Unmarshal(e.Cmd) == nil && c.Type == raftpb.RemoveNode && c.ReplicaID == self
			l.setPending(append(l.pending, change{e.Index, removesSelf}))
		}
	}
}

// truncate forgets the changes at and after index.
func (l *membershipLogDB) truncate(index uint64) {
	if len(l.pending) > 0 {
		l.setPending(slices.DeleteFunc(l.pending, func(c change) bool { return c.index >= index }))
	}
}

func (l *membershipLogDB) setPending(pending []change) {
	var first, removal uint64
	for _, c := range slices.Backward(pending) {
		first = c.index
		if c.removesSelf {
			removal = c.index
		}
	}
	l.pending = pending
	l.durable.change.Store(first)
	l.durable.removal.Store(removal)
}
