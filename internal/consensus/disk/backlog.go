package disk

import (
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

// backlogLogDB measures [DurableIndex.Backlog] and [DurableIndex.ApplyLag] from the updates that
// Raft saves. The store serves one replica.
type backlogLogDB struct {
	raftio.ILogDB
	durable *DurableIndex

	unapplied []savedEntries
	bytes     uint64 // total size of unapplied
	commit    uint64

	// To measure the apply lag, one commit index at a time is timed until it is applied.
	timed   uint64
	timedAt time.Time
	took    time.Duration // how long the previous timed index took to be applied
}

type savedEntries struct{ last, bytes uint64 }

// SaveRaftState implements ILogDB.
func (l *backlogLogDB) SaveRaftState(updates []raftpb.Update, worker uint64) error {
	for i := range updates {
		l.track(&updates[i])
	}
	return l.ILogDB.SaveRaftState(updates, worker)
}

// track updates the backlog and the apply lag from u. Entries that Raft has overwritten still count
// until their index is applied, so the backlog may be overestimated, which is safe.
func (l *backlogLogDB) track(u *raftpb.Update) {
	if n := len(u.EntriesToSave); n > 0 {
		saved := savedEntries{u.EntriesToSave[n-1].Index, raftpb.GetEntrySliceInMemSize(u.EntriesToSave)}
		l.unapplied, l.bytes = append(l.unapplied, saved), l.bytes+saved.bytes
	}
	for len(l.unapplied) > 0 && l.unapplied[0].last <= u.LastApplied {
		l.unapplied, l.bytes = l.unapplied[1:], l.bytes-l.unapplied[0].bytes
	}
	l.commit = max(l.commit, u.Commit)
	if l.commit <= u.LastApplied {
		l.timed, l.took = 0, 0
		l.durable.backlog.Store(0)
		l.durable.applyLag.Store(0)
		return
	}
	now := time.Now()
	if l.timed <= u.LastApplied {
		if l.timed != 0 {
			l.took = now.Sub(l.timedAt)
		}
		l.timed, l.timedAt = l.commit, now
	}
	l.durable.backlog.Store(l.bytes)
	l.durable.applyLag.Store(int64(max(l.took, now.Sub(l.timedAt))))
}
