package reaper

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func (s *site) must(code wire.Code) {
	s.Helper()
	if code != wire.CodeOK {
		s.Fatalf("a write failed: %v", code)
	}
}

// clone returns a site that has loaded a snapshot of s.
func (s *site) clone() *site {
	var saved bytes.Buffer
	snapshot := s.st.Snapshot()
	defer snapshot.Close()
	if err := snapshot.WriteTo(&saved, new(sync.Mutex), nil); err != nil {
		s.Fatal(err)
	}
	st, err := state.Restore(&saved)
	if err != nil {
		s.Fatal(err)
	}
	l := &leader{T: s.T, st: st, now: s.now, entries: s.entries, freeBytes: s.freeBytes, capacity: s.capacity}
	l.restart()
	return &site{l, s.sessions, s.seqs}
}

// changeLeader makes the follower the leader. The new follower starts from a snapshot.
func (s *site) changeLeader() {
	if s.follower.st.Digest() != s.st.Digest() {
		s.Fatal("the replicas have diverged")
	}
	next := s.follower
	next.follower, next.now, next.events = s.clone().leader, s.now, nil
	s.leader = next
}

// newLimitedSite returns a cluster of two replicas with a quota of a few nodes on each top node.
func newLimitedSite(t *testing.T) *site {
	s := newSite(t, state.LevelNewest)
	for _, path := range []string{"/queues", "/teams"} {
		quota := access.Quota{Path: path, Nodes: access.Limit{Hard: 7}}
		s.must(s.multi(0, znode.Op{Kind: znode.OpCreate, Path: access.QuotaNode(path), Data: []byte(quota.String()), Flags: znode.CreateParents}))
	}
	s.follower = s.clone().leader
	return s
}

// failOver mirrors s to a new cluster, and promotes that. Without roles, the deltas are those of a
// mirror of 0.10.0.
func (s *site) failOver(withRoles bool) *site {
	standby := newLimitedSite(s.T)
	batch := wire.MirrorBatch{
		Source: wire.Cluster{2}, Path: "/", From: wire.Checkpoint{Next: "/"}, To: wire.Checkpoint{Zxid: 1},
		Listed: "/", Current: true, Level: uint64(state.LevelNewest),
	}
	s.st.Tree().WalkFrom("/", "/", func(n *znode.Node) bool {
		d := znode.Delta{Op: znode.DeltaPut, Record: n.Mirrored()}
		if !withRoles {
			d.Role = 0
		}
		if n.Kind() != znode.Ephemeral {
			batch.Deltas = append(batch.Deltas, d)
		}
		return true
	})
	for _, c := range []wire.MirrorCommand{{Action: wire.MirrorReset, Batch: batch}, {Action: wire.MirrorPromote, SequenceGap: 1000}} {
		c.Path = "/"
		standby.must(standby.send(0, wire.Request{Kind: wire.Mirror, Mirror: &c}))
		standby.run(2 * sweepEveryMS)
	}
	return standby
}

// deleteRemovableQueues deletes the queues that the manual calls removable, with the parents that
// they leave empty. It uses only what a client can see.
func (s *site) deleteRemovableQueues() {
	tree := s.st.Tree()
	isBare := func(n *znode.Node) bool { return len(n.Data()) == 0 && n.ACL() == nil && n.Stat().Aversion == 0 }
	for _, path := range s.queuesBelow("/") {
		n, queue := tree.Get(path), nodepath.Parent(path)
		if !isBare(n) || !isBare(tree.Get(queue)) || tree.Get(nodepath.Join(queue, layout.ConsumersName)) != nil {
			continue
		}
		for n.Stat().Kind == znode.Container && n.Stat().NumChildren == 0 {
			s.must(s.multi(0, remove(n.Path())))
			n = tree.Get(nodepath.Parent(n.Path()))
		}
	}
}

// stored maps each node that a user has given data or an ACL to a description of both.
type stored map[string]string

func (m stored) follow(op znode.Op, tree *znode.Tree) {
	switch op.Kind {
	case znode.OpSet, znode.OpSetACL:
		m[op.Path] = describe(tree.Get(op.Path))
	case znode.OpDeleteTree:
		maps.DeleteFunc(m, func(path, _ string) bool { return nodepath.Within(path, op.Path) })
	}
}

// competingOp returns a write that needs the node at path, or its queue, to stay.
func competingOp(random *rand.Rand, path string) znode.Op {
	target := []string{path, nodepath.Parent(path)}[random.IntN(2)]
	switch n := random.IntN(3); {
	case target == "/":
		return znode.Op{Kind: znode.OpCheck, Path: target}
	case n == 0:
		return znode.Op{Kind: znode.OpSet, Path: target, Data: []byte("late")}
	case n == 1:
		return znode.Op{Kind: znode.OpSetACL, Path: target, ACL: access.List{{Perms: access.All, ID: userID(0)}}}
	}
	return create(nodepath.Join(nodepath.Parent(path), "consumers/take-"), znode.ModeEphemeralSequential)
}

// Every deletion is proposed before a write and applied after it, which is the worst race.
func TestRemovalsRaceWithWrites(t *testing.T) {
	var races, evictions, rejections, leaders, failovers int
	for seed := range uint64(150) {
		random := rand.New(rand.NewPCG(seed, 16))
		s, want := newLimitedSite(t), stored{}
		for step := range oracleSteps {
			if step%50 == 0 {
				s.capacity = []int64{0, s.st.Footprint() + 1500}[random.IntN(2)]
			}
			a, late := randomAction(random), state.Batch{}
			if expired := s.st.Tree().Expired(0, 100); len(expired) > 0 && random.IntN(6) == 0 {
				for _, e := range expired {
					late.Reap(e)
				}
				op := competingOp(random, expired[random.IntN(len(expired))].Path)
				a = action{op: func(*znode.Tree) znode.Op { return op }}
				races++
			}
			op, before := a.op(s.st.Tree()), s.queuesBelow("/")
			switch code, _ := s.do(a); code {
			case wire.CodeOK:
				want.follow(op, s.st.Tree())
				if op.Kind == znode.OpCreate && slices.ContainsFunc(before, func(path string) bool { return !s.exists(path) }) {
					evictions++
				}
			case wire.CodeQuotaExceeded, wire.CodeNoSpace:
				rejections++
				if got := s.queuesBelow("/"); !slices.Equal(got, before) {
					t.Fatalf("seed %d, step %d: a rejected write left the queues %q of %q", seed, step, got, before)
				}
				cleared := s.clone()
				cleared.deleteRemovableQueues()
				if cleared.multi(a.user, op) == wire.CodeOK {
					t.Fatalf("seed %d, step %d: %v %s failed with %v beside a removable queue in %q", seed, step, op.Kind, op.Path, code, s.export())
				}
			}
			consumed := s.consumedQueues()
			s.apply(&late)
			if got := s.consumedQueues(); !slices.Equal(got, consumed) {
				t.Fatalf("seed %d, step %d: of the queues with consumers %q, only %q remain", seed, step, consumed, got)
			}
			switch n := random.IntN(100); {
			case n < 5:
				s.run(3 * sweepEveryMS)
			case n < 8:
				s.changeLeader()
				leaders++
			case n < 9:
				s = s.failOver(random.IntN(2) == 0)
				failovers++
			}
			for path, content := range want {
				if got := describe(s.st.Tree().Get(path)); got != content {
					t.Fatalf("seed %d, step %d: got %s, want %s", seed, step, got, content)
				}
			}
		}
	}
	summary := fmt.Sprint(races, " races, ", evictions, " evictions, ", rejections, " rejections, ", leaders, " leader changes, ", failovers, " failovers")
	if min(races, evictions, rejections, leaders, failovers) < 100 {
		t.Errorf("too few cases: %s", summary)
	}
	t.Log(summary)
}

func (s *site) consumedQueues() []string {
	return slices.DeleteFunc(s.queuesBelow("/"), func(items string) bool {
		consumers := s.st.Tree().Get(nodepath.Join(nodepath.Parent(items), layout.ConsumersName))
		return consumers == nil || consumers.Stat().NumChildren == 0
	})
}
