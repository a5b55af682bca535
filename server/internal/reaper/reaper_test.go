package reaper

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// leader runs a reaper against a state, with a cluster clock that stays at 0.
type leader struct {
	*testing.T
	Reaper
	st      *state.State
	now     session.Mono
	entries uint64
	zxid    znode.Zxid // the least for writes that bypass the log

	freeBytes int64     // the cluster's unused capacity
	code      wire.Code // the latest reply's code
	events    []string  // the changes that log entries have made

	capacity int64   // that log entries carry
	follower *leader // applies the same entries; may be nil
}

func newLeader(t *testing.T, level state.Level) *leader {
	l := &leader{T: t, st: state.New(), freeBytes: math.MaxInt64}
	var b state.Batch
	b.Raise(feature.First, level, state.ClusterID{1})
	if l.apply(&b); l.st.Level() != level {
		t.Fatalf("level %d, want %d", l.st.Level(), level)
	}
	return l
}

func (l *leader) apply(b *state.Batch) {
	l.entries++
	b.SetCapacity(l.capacity)
	if l.follower != nil {
		l.follower.capacity = l.capacity
		l.follower.apply(b)
	}
	_, commands := l.st.Begin(b.Entry(nil, state.Header{Server: 1, Boot: 1, Number: l.entries}))
	for range commands {
		effects := l.st.Step()
		l.Observe(l.st, effects)
		for _, e := range effects {
			if e.Kind == state.Replied {
				l.code, _ = e.Rejection()
			}
			for _, change := range e.Changes {
				l.events = append(l.events, fmt.Sprint(change.Type, " ", change.Path))
			}
		}
	}
}

// restart discards what the reaper has observed.
func (l *leader) restart() {
	l.Reaper = Reaper{Timing: l.Timing}
	l.Restored(l.st)
}

// write applies ops as if at an earlier or later cluster time.
func (l *leader) write(clockMS int64, ops ...znode.Op) {
	l.commit(znode.Txn{ClockMS: clockMS}, ops...)
}

// commit applies ops to the tree, bypassing the log.
func (l *leader) commit(txn znode.Txn, ops ...znode.Op) {
	txn.Zxid, txn.Owner, txn.Rules = max(1, l.st.Zxid(), l.zxid), 1, l.st.Level().Rules()
	for ops := range slices.Chunk(ops, znode.MaxOps) {
		_, changes, err := l.st.Tree().Apply(txn, ops, nil, nil)
		if err != nil {
			l.Fatal(err)
		}
		l.Observe(l.st, []state.Effect{{Kind: state.Changed, Changes: changes}})
	}
}

// emptied returns operations that leave n chains of empty containers.
func emptied(prefix string, n, depth int) (ops []znode.Op) {
	for i := range n {
		child := fmt.Sprint(prefix, i, strings.Repeat("/a", depth))
		ops = append(ops, znode.Op{Kind: znode.OpCreate, Path: child, Flags: znode.CreateContainers}, znode.Op{Kind: znode.OpDelete, Path: child})
	}
	return ops
}

func leases(prefix string, n int) (ops []znode.Op) {
	for i := range n {
		ops = append(ops, znode.Op{Kind: znode.OpCreate, Path: fmt.Sprint(prefix, i), Mode: znode.ModePersistentTTL, TTLMS: 1000, Flags: znode.CreateParents})
	}
	return ops
}

// round runs one round and returns the number of nodes that it deleted.
func (l *leader) round() (deleted int64, behind bool) {
	var b state.Batch
	before := l.st.Tree().Len()
	behind = l.Round(l.st, l.now, &b)
	l.apply(&b)
	return before - l.st.Tree().Len(), behind
}

// sweep runs one round, a second after the last.
func (l *leader) sweep() int64 {
	l.now += sweepEveryMS
	l.Tick(l.st, l.now, false, l.freeBytes)
	deleted, _ := l.round()
	return deleted
}

// However much is created between two rounds, the backlog stays within a few times that.
func TestDeletionKeepsUpWithCreation(t *testing.T) {
	for _, level := range []state.Level{state.LevelFloor, state.LevelNewest} {
		for _, shape := range []struct{ n, depth int }{{3000, 1}, {15, 200}} {
			l, created := newLeader(t, level), int64(shape.n*shape.depth)
			for i := range 5 {
				l.write(0, emptied(fmt.Sprint("/", i, "-"), shape.n, shape.depth)...)
				if l.sweep(); l.st.Tree().Len() > 2*created {
					t.Fatalf("level %d, %+v: %d nodes remain after round %d", level, shape, l.st.Tree().Len(), i)
				}
			}
		}
	}
}

func TestLanesDoNotWaitForEachOther(t *testing.T) {
	l := newLeader(t, state.LevelNewest)
	l.write(-9000, leases("/namespaces/busy/result-", 3000)...)
	l.write(-2000, slices.Concat(leases("/namespaces/quiet/lease-", 1), leases("/lease-", 1))...)
	l.write(0, slices.Concat(emptied("/namespaces/busy/lock-", 3000, 1), emptied("/namespaces/quiet/lock-", 1, 1), emptied("/lock-", 3000, 1))...)
	if deleted := l.sweep(); deleted > 2000 {
		t.Errorf("one round deleted %d nodes", deleted)
	}
	for _, path := range []string{"/lease-0", "/namespaces/quiet/lease-0", "/namespaces/quiet/lock-0"} {
		if l.st.Tree().Get(path) != nil {
			t.Errorf("%s waits behind a backlog", path)
		}
	}
	for behind := true; behind; {
		_, behind = l.round()
	}
	if left := l.st.Tree().Len(); left != 3 { // the namespaces and their parent
		t.Errorf("%d nodes remain after the last round", left)
	}
}

func TestLanesWithSimilarNamesAreAllServed(t *testing.T) {
	l := newLeader(t, state.LevelNewest)
	names := []string{"pay", "pay-eu", "pay.x", "pay0", "pay_x", "payx"}
	for _, name := range names {
		l.write(-2000, leases("/namespaces/"+name+"/due-", 1)...)
		l.write(60_000, leases("/namespaces/"+name+"/later-", 1)...)
	}
	if deleted := l.sweep(); deleted != int64(len(names)) {
		t.Errorf("deleted %d nodes in %d namespaces", deleted, len(names))
	}
}

func TestNewContainerInheritsNoTiming(t *testing.T) {
	for _, earlier := range []use{zooKeeper, kazoo} {
		l := newLeader(t, state.LevelNewest)
		l.Timing = Timing{GraceMS: 60_000}
		l.write(0, emptied("/lock", 1, 1)...)
		l.mark(l.st.Tree().Get("/lock0"), earlier)
		l.write(0, znode.Op{Kind: znode.OpDelete, Path: "/lock0"})
		l.write(0, emptied("/lock", 1, 1)...)
		if l.sweep() != 1 {
			t.Errorf("a native container lingers after use %d of its path", earlier)
		}
	}
}

func TestNothingIsProposedDuringImport(t *testing.T) {
	l := newLeader(t, state.LevelNewest)
	var open state.Batch
	open.Beat(1, false)
	open.Open(1, session.Secret{1}, session.MaxTimeoutMS, "", &access.Identity{Super: true})
	l.apply(&open)
	id := session.ID(l.st.Zxid())
	for i, last := range []bool{false, true} {
		var b state.Batch
		part := wire.ImportPart{ID: 1, Part: uint64(i), Last: last}
		b.Write(id, 0, wire.CodeOK, wire.AppendRequest(nil, &wire.Request{Kind: wire.Import, Xid: 1, Seq: session.Seq(i + 1), Import: part})[4:])
		if l.apply(&b); !last {
			l.write(0, emptied("/c", 1, 1)...)
		}
		l.now += sweepEveryMS
		if l.Tick(l.st, l.now, true, l.freeBytes) != last {
			t.Errorf("after part %d, a round is needed: %t", i, !last)
		}
	}
}

func TestParentSurvivesLateChild(t *testing.T) {
	l := newLeader(t, state.LevelNewest)
	l.write(0, emptied("/c", 1, 3)...)
	var b state.Batch
	l.Tick(l.st, sweepEveryMS, false, l.freeBytes)
	l.Round(l.st, sweepEveryMS, &b)
	l.write(0, emptied("/c0/a/b", 1, 0)...)
	if l.apply(&b); l.st.Tree().Get("/c0/a/a") != nil || l.st.Tree().Get("/c0/a") == nil {
		t.Errorf("%d nodes remain, want /c0 and /c0/a", l.st.Tree().Len())
	}
}

// A TTL is timed from a mark at or after the node's last write, whatever the order of writes and ticks.
func TestMarksNeverCutTTLShort(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var m marks
	var now session.Mono
	writtenAt := []session.Mono{0} // by zxid
	for range 5 * marksMax {
		for range random.IntN(3) {
			now += session.Mono(random.IntN(40))
			writtenAt = append(writtenAt, now)
		}
		now += session.Mono(random.IntN(20))
		if m.add(znode.Zxid(len(writtenAt)-1), now); len(m) > marksMax {
			t.Fatalf("%d marks", len(m))
		}
		zxid, ttl := max(0, len(writtenAt)-1-random.IntN(100)), random.Int64N(time.Second.Milliseconds())
		age, elapsed := int64(now-writtenAt[zxid]), m.elapsed(znode.Stat{Mzxid: znode.Zxid(zxid), TTLMS: ttl}, now)
		if elapsed && age < ttl+renewalGraceMS || !elapsed && age > ttl+renewalGraceMS+100 {
			t.Fatalf("TTL %d at age %d: elapsed is %t", ttl, age, elapsed)
		}
	}
}

func TestPauseBeforeRoundDoesNotCountAgainstTTL(t *testing.T) {
	for _, paused := range []bool{false, true} {
		l := newLeader(t, state.LevelNewest)
		l.write(-500, leases("/lease", 1)...)
		for range 20 {
			if !paused || l.now == 0 {
				l.Tick(l.st, l.now, true, l.freeBytes)
			}
			l.now += 100
		}
		l.marks = marks{{zxid: l.st.Tree().Get("/lease0").Stat().Mzxid, at: 0}} // write bypasses the log
		want := int64(1)
		if paused {
			want = 0
		}
		if deleted, _ := l.round(); deleted != want {
			t.Errorf("paused %t: %d nodes were deleted, want %d", paused, deleted, want)
		}
	}
}

func TestRestoredContainers(t *testing.T) {
	const grace, unused = 2 * sweepEveryMS, znode.ContainerUnusedMS + 4*sweepEveryMS
	for _, tt := range []struct {
		timing Timing
		want   [5]int64 // deleted by each sweep
	}{
		{Timing{GraceMS: grace}, [5]int64{0: 4}},
		{Timing{GraceMS: grace, ZooKeeperPort: true}, [5]int64{2: 3}},
		{Timing{GraceMS: grace, UnusedMS: unused, ZooKeeperPort: true}, [5]int64{2: 3, 4: 1}},
	} {
		l := newLeader(t, state.LevelNewest)
		l.write(-2*znode.ContainerUnusedMS, append(emptied("/used", 3, 1), znode.Op{Kind: znode.OpCreate, Path: "/unused", Mode: znode.ModeContainer})...)
		l.Timing, l.restored = tt.timing, 1
		var got [5]int64
		for i := range got {
			got[i] = l.sweep()
		}
		if got != tt.want {
			t.Errorf("%+v: got %v, want %v", tt.timing, got, tt.want)
		}
	}
}

func TestMirroredContainersGetZooKeeperTiming(t *testing.T) {
	for port, want := range map[bool][3]int64{false: {0: 1}, true: {2: 1}} {
		l := newLeader(t, state.LevelNewest)
		l.Timing = Timing{GraceMS: 2 * sweepEveryMS, ZooKeeperPort: port}
		var open, writes state.Batch
		open.Beat(1, false)
		open.Open(1, session.Secret{1}, session.MaxTimeoutMS, "", nil)
		l.apply(&open)
		batch := wire.MirrorBatch{Path: "/", From: wire.Checkpoint{Next: "/"}, Deltas: []znode.Delta{
			{Op: znode.DeltaPut, Record: znode.Record{Path: "/", Kind: znode.Container, Created: 1}},
		}}
		for i, action := range []wire.MirrorAction{wire.MirrorStart, wire.MirrorPromote} {
			r := wire.Request{Kind: wire.Mirror, Seq: session.Seq(i + 1), Mirror: &wire.MirrorCommand{Action: action, Path: "/locks", Batch: batch}}
			writes.Write(session.ID(l.st.Zxid()), 0, wire.CodeOK, wire.AppendRequest(nil, &r)[4:])
		}
		l.apply(&writes)
		if got := [3]int64{l.sweep(), l.sweep(), l.sweep()}; got != want {
			t.Errorf("ZooKeeper port %t: got %v, want %v", port, got, want)
		}
	}
}

func TestScanIsBoundedAndResumes(t *testing.T) {
	l := newLeader(t, state.LevelNewest)
	l.write(0, slices.Concat(emptied("/kept", 2*scanMax+100, 1), emptied("/used", 3, 1))...)
	for i := range 2*scanMax + 100 {
		l.mark(l.st.Tree().Get(fmt.Sprint("/kept", i)), kazoo)
	}
	l.Timing, l.restored = Timing{GraceMS: 3 * sweepEveryMS, ZooKeeperPort: true}, 1
	var got [6]int64
	for i := range got {
		got[i] = l.sweep()
	}
	if want := [6]int64{5: 3}; got != want { // the first pass starts the delay, which the second finds elapsed
		t.Errorf("got %v, want %v", got, want)
	}
}

// run ticks for ms, with the rounds that a server would start.
func (l *leader) run(ms session.Mono) {
	for end := l.now + ms; l.now < end; {
		l.now += 100
		for more := l.Tick(l.st, l.now, false, l.freeBytes); more; {
			_, more = l.round()
		}
	}
}
