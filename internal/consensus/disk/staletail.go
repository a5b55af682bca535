package disk

import "github.com/lni/dragonboat/v4/raftio"

// staleTailLogDB hides entries that a snapshot from the leader has replaced. Raft discards the whole
// log when it installs a conflicting snapshot, but tan keeps the entries beyond the snapshot's index
// until the next append.
//
// Such a tail is recognized by a term below the snapshot's. A tail with a higher term is harmless:
// it predates the leader's term, so it cannot satisfy a peer's rollback check or win an election,
// and it will be overwritten.
type staleTailLogDB struct{ raftio.ILogDB }

// ReadRaftState implements ILogDB.
func (l staleTailLogDB) ReadRaftState(shard, replica, snapshotIndex uint64) (raftio.RaftState, error) {
	log, err := l.ILogDB.ReadRaftState(shard, replica, snapshotIndex)
	if err != nil || snapshotIndex == 0 || log.EntryCount == 0 {
		return log, err
	}
	snapshot, err := l.GetSnapshot(shard, replica)
	if err != nil || snapshot.Index != snapshotIndex {
		return log, err
	}
	first, err := readEntry(l.ILogDB, shard, replica, log.FirstIndex)
	if err == nil && first[0].Term < snapshot.Term {
		log.FirstIndex, log.EntryCount = 0, 0
	}
	return log, err
}
