package consensus

import (
	"sync"
	"sync/atomic"

	"github.com/lni/dragonboat/v4/raftio"
)

// view is the locally known leader, with a channel that closes when it changes.
type view struct {
	leader  uint64 // 0 if no leader is known
	term    uint64
	changed chan struct{}
}

func (v *view) same(w *view) bool { return v.leader == w.leader && v.term == w.term }

// leadership holds the latest view. It is safe for concurrent use.
type leadership struct {
	newest atomic.Pointer[view]

	mu           sync.Mutex // held while the view changes
	leader, term uint64     // as reported by Raft; guarded by mu
	silent       bool       // the leader has timed out; guarded by mu
}

func newLeadership() *leadership {
	l := new(leadership)
	l.newest.Store(&view{changed: make(chan struct{})})
	return l
}

func (l *leadership) view() *view { return l.newest.Load() }

func (l *leadership) set(leader, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leader, l.term, l.silent = leader, term, false
	l.update()
}

// listen calls gone to learn whether the leader has been silent for too long, and if so publishes a
// view without a leader. Non-voters need this, because Raft never makes a non-voter forget its
// leader.
func (l *leadership) listen(gone func(leader uint64) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.silent = gone(l.leader)
	l.update()
}

// update publishes a new view if it has changed. The caller holds mu.
func (l *leadership) update() {
	leader, term := l.leader, l.term
	if l.silent {
		leader = 0
	}
	old := l.newest.Load()
	if old.leader == leader && old.term == term {
		return
	}
	l.newest.Store(&view{leader: leader, term: term, changed: make(chan struct{})})
	close(old.changed)
}

func (systemEvents) SnapshotCreated(raftio.SnapshotInfo)         {}
func (systemEvents) NodeHostShuttingDown()                       {}
func (systemEvents) NodeUnloaded(raftio.NodeInfo)                {}
func (systemEvents) NodeReady(raftio.NodeInfo)                   {}
func (systemEvents) ConnectionEstablished(raftio.ConnectionInfo) {}
func (systemEvents) ConnectionFailed(raftio.ConnectionInfo)      {}
func (systemEvents) SendSnapshotCompleted(raftio.SnapshotInfo)   {}
func (systemEvents) SendSnapshotAborted(raftio.SnapshotInfo)     {}
func (systemEvents) SnapshotCompacted(raftio.SnapshotInfo)       {}
func (systemEvents) LogCompacted(raftio.EntryInfo)               {}
func (systemEvents) LogDBCompacted(raftio.EntryInfo)             {}
