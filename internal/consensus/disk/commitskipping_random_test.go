package disk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// raftModel makes the updates of a replica that appends, commits, votes, loses conflicting entries, takes and receives
// snapshots, and compacts its log, without meaning: as Raft orders them, but at random.
type raftModel struct {
	random   *rand.Rand
	state    raftpb.State // newest
	reported raftpb.State // in the last update
	last     uint64
	snapshot uint64
}

// next returns an update; early tells that a snapshot at its commit index is saved before it is.
func (m *raftModel) next() (u raftpb.Update, early bool) {
	u = update()
	if m.random.IntN(10) == 0 {
		m.state.Term++
		m.state.Vote = m.random.Uint64N(4)
	} else if m.state.Vote == 0 && m.random.IntN(10) == 0 {
		m.state.Vote = 1 + m.random.Uint64N(3)
	}
	if m.random.IntN(20) == 0 { // the leader sends its snapshot
		m.last += 1 + m.random.Uint64N(5)
		m.snapshot, m.state.Commit = m.last, m.last
		u = withSnapshot(u, m.last)
	} else if m.random.IntN(2) == 0 {
		first := m.last + 1
		if m.random.IntN(5) == 0 { // entries that are not committed give way to others
			first -= m.random.Uint64N(m.last - m.state.Commit + 1)
		}
		m.last = first + m.random.Uint64N(4)
		for index := first; index <= m.last; index++ {
			u.EntriesToSave = append(u.EntriesToSave, raftpb.Entry{Index: index, Term: m.state.Term, Key: m.random.Uint64()})
		}
	}
	saved := m.last - uint64(len(u.EntriesToSave))
	if m.random.IntN(2) == 0 {
		m.state.Commit += m.random.Uint64N(m.last - m.state.Commit + 1)
	}
	if m.state != m.reported {
		u.State, m.reported = m.state, m.state
	}
	early = u.Snapshot.Index == 0 && m.state.Commit > m.snapshot && m.state.Commit <= saved && m.random.IntN(10) == 0
	return u, early
}

// Whatever happens, a crash finds on the disk what every store had there at the newest save of entries, a snapshot, a
// term or a vote; so nothing that was promised is missing, and the commit index fits to the log.
func TestACrashAtAnyPointFindsALogThatRaftCanUse(t *testing.T) {
	testkit.SkipSlow(t)
	for seed := range uint64(300) {
		m := &raftModel{random: rand.New(rand.NewPCG(seed, 5)), state: raftpb.State{Term: 1}}
		full, thrifty := new(disk), new(disk) // without and with what is tested
		l := newCommitSkippingLogDB(thrifty, "")
		for step := range 200 {
			fail := func(format string, args ...any) {
				t.Fatalf("seed %d, step %d: %s\nsaved in full %q\nsaved %q", seed, step, fmt.Sprintf(format, args...),
					full.saved[max(0, len(full.saved)-5):], thrifty.saved[max(0, len(thrifty.saved)-5):])
			}
			u, early := m.next()
			if early {
				m.snapshot = m.state.Commit
				s := []raftpb.Update{withSnapshot(update(), m.snapshot)}
				if err := errors.Join(full.SaveSnapshots(s), l.SaveSnapshots(s)); err != nil {
					fail("%v", err)
				}
				checkUsable(thrifty, fail)
			}
			if err := errors.Join(full.SaveRaftState([]raftpb.Update{u}, 1), l.SaveRaftState([]raftpb.Update{u}, 1)); err != nil {
				fail("%v", err)
			}
			if m.random.IntN(15) == 0 && m.snapshot > 0 {
				below := m.random.Uint64N(m.snapshot) + 1
				full.RemoveEntriesTo(shardID, 1, below)
				l.RemoveEntriesTo(shardID, 1, below)
			}
			checkUsable(thrifty, fail)
			if thrifty.state.Term != full.state.Term || thrifty.state.Vote != full.state.Vote {
				fail("term and vote %+v, want %+v", thrifty.state, full.state)
			}
			if thrifty.state.Commit > full.state.Commit || thrifty.snapshot.Index != full.snapshot.Index {
				fail("commit %d, snapshot %d, want up to %d, %d", thrifty.state.Commit, thrifty.snapshot.Index, full.state.Commit, full.snapshot.Index)
			}
			if !reflect.DeepEqual(thrifty.entries, full.entries) {
				fail("entries differ")
			}
			// Entries are never on disk without what was known to be committed when they came.
			if (len(u.EntriesToSave) > 0 || u.Snapshot.Index > 0) && thrifty.state != m.state {
				fail("state %+v was saved with entries, want %+v", thrifty.state, m.state)
			}
			if read, err := l.ReadRaftState(shardID, 1, 0); !raftpb.IsEmptyState(full.state) && (err != nil || read.State != full.state) {
				fail("read %+v, %v, want %+v", read.State, err, full.state)
			}
			if m.random.IntN(20) == 0 { // crash: the replica knows only what is on the disk
				l = newCommitSkippingLogDB(thrifty, "")
				if read, err := l.ReadRaftState(shardID, 1, 0); err == nil {
					m.state, m.reported = read.State, read.State
				} else {
					m.state, m.reported = raftpb.State{Term: 1}, raftpb.State{}
				}
				full.state = m.state
			}
		}
	}
}

// checkUsable checks what Raft requires of a log when it starts.
func checkUsable(d *disk, fail func(string, ...any)) {
	if raftpb.IsEmptyState(d.state) {
		return
	}
	if d.state.Commit < d.snapshot.Index || d.state.Commit > d.last() {
		fail("commit index %d, snapshot %d, last entry %d", d.state.Commit, d.snapshot.Index, d.last())
	}
}
