package reaper

import (
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// The tests in this file run random programs beside an oracle, whose reaper deletes every empty
// container except the items container of a queue.

const (
	oracleSeeds = 40
	oracleSteps = 300
	oracleUsers = 3 // the first is an administrator
)

var (
	oracleQueues = []string{"/queues/a", "/queues/b", "/queues/c", "/teams/x/in", "/teams/x/out", "/teams/y/in"}
	itemName     = regexp.MustCompile(`\w+-\d{10,}`)
)

// A site is a cluster with a session for each user.
type site struct {
	*leader
	sessions [oracleUsers]session.ID
	seqs     [oracleUsers]session.Seq
}

func userID(user int) access.ID {
	return access.ID{Scheme: "digest", Name: fmt.Sprint("user", user, ":hash")}
}

func newSite(t *testing.T, level state.Level) *site {
	s := &site{leader: newLeader(t, level)}
	for user := range s.sessions {
		var b state.Batch
		b.Beat(1, false)
		who := access.Identity{Super: user == 0, IDs: []access.ID{userID(user)}}
		b.Open(uint64(user+1), session.Secret{1}, session.MaxTimeoutMS, "", &who)
		s.apply(&b)
		s.sessions[user] = session.ID(s.st.Zxid())
	}
	return s
}

// An action is one step of a program. It chooses its operation from the tree, because the IDs of
// items differ between the sites.
type action struct {
	user int
	op   func(*znode.Tree) znode.Op
}

// do returns the outcome of a, followed by the events that a recursive watch gets.
func (s *site) do(a action) (wire.Code, []string) {
	return s.multi(a.user, a.op(s.st.Tree())), s.takeEvents()
}

func (s *site) multi(user int, ops ...znode.Op) wire.Code {
	return s.send(user, wire.Request{Kind: wire.Multi, Ops: ops})
}

func (s *site) send(user int, request wire.Request) wire.Code {
	s.seqs[user]++
	request.Seq, request.Ack = s.seqs[user], s.seqs[user]-1
	var b state.Batch
	b.Write(s.sessions[user], 0, wire.CodeOK, wire.AppendRequest(nil, &request)[4:])
	s.apply(&b)
	return s.code
}

func (s *site) takeEvents() (events []string) {
	for _, e := range s.events {
		events = append(events, itemName.ReplaceAllString(e, "N"))
	}
	s.events = nil
	slices.Sort(events) // a subtree is deleted in the order of its names
	return events
}

func describe(n *znode.Node) string {
	if n == nil {
		return "no node"
	}
	return fmt.Sprintf("%s %q %v", itemName.ReplaceAllString(n.Path(), "N"), n.Data(), n.ACL())
}

func (s *site) export() (nodes []string) {
	s.st.Tree().Walk("/", "", func(n *znode.Node) bool {
		nodes = append(nodes, describe(n))
		return true
	})
	slices.Sort(nodes)
	return nodes
}

// idle lets the reaper work. One time in four, the server first restarts.
func (s *site) idle(step int) {
	if step%4 == 0 {
		s.restart()
	}
	s.run(3 * sweepEveryMS)
}

func (s *site) reapAllButQueues() {
	for before := int64(-1); before != s.st.Tree().Len(); {
		before = s.st.Tree().Len()
		var b state.Batch
		s.st.Tree().Walk("/", "", func(n *znode.Node) bool {
			if n.Kind() == znode.Container && !layout.MayHoldItems(n.Path()) {
				b.Reap(n.Expiry()) // has no effect if n has children
			}
			return true
		})
		s.apply(&b)
	}
}

// oldestChild returns the path of a node's oldest child, or else a missing path.
func oldestChild(tree *znode.Tree, parent string) string {
	path, czxid := parent+"/none", znode.Zxid(math.MaxInt64)
	tree.Children(parent, "", func(_ string, child *znode.Node) bool {
		if child.Stat().Czxid < czxid {
			path, czxid = child.Path(), child.Stat().Czxid
		}
		return true
	})
	return path
}

func randomAction(random *rand.Rand) action {
	a := action{user: random.IntN(oracleUsers)}
	queue := oracleQueues[random.IntN(len(oracleQueues))]
	items, consumers := queue+"/items", queue+"/consumers"
	node := []string{items, queue, nodepath.Parent(queue), nodepath.Parent(queue), "/teams"}[random.IntN(5)]
	private := access.List{{Perms: access.All, ID: userID(a.user)}}
	op := znode.Op{Path: node}
	switch n := random.IntN(100); {
	case n < 25:
		op = znode.Op{Kind: znode.OpCreate, Path: items + "/500-", Mode: znode.ModePersistentSequential, Flags: znode.CreateContainers}
		if n == 0 {
			op.ACL = private
		}
	case n < 70:
		a.op = func(tree *znode.Tree) znode.Op { return znode.Op{Kind: znode.OpDelete, Path: oldestChild(tree, items)} }
		return a
	case n < 73:
		op = znode.Op{Kind: znode.OpCreate, Path: consumers + "/take-", Mode: znode.ModeEphemeralSequential, Flags: znode.CreateContainers}
	case n < 82:
		a.op = func(tree *znode.Tree) znode.Op {
			return znode.Op{Kind: znode.OpDelete, Path: oldestChild(tree, consumers)}
		}
		return a
	case n < 90:
		op.Kind = znode.OpCheck
	case n < 93:
		op.Kind, op.Data = znode.OpSet, []byte("settings")
	case n < 96:
		op.Kind, op.ACL = znode.OpSetACL, private
	default:
		op.Kind = znode.OpDeleteTree
	}
	a.op = func(*znode.Tree) znode.Op { return op }
	return a
}

func TestQueuesWithCapacityMatchOracle(t *testing.T) {
	for seed := range uint64(2 * oracleSeeds) {
		random := rand.New(rand.NewPCG(seed, 13))
		level := []state.Level{state.LevelFloor, state.LevelNewest}[seed%2]
		oracle, newest := newSite(t, level), newSite(t, level)
		for step := range oracleSteps {
			if random.IntN(8) == 0 {
				oracle.reapAllButQueues()
				newest.idle(step)
				if got, want := newest.takeEvents(), oracle.takeEvents(); !slices.Equal(got, want) {
					t.Fatalf("seed %d, step %d: events while idle are %q, want %q", seed, step, got, want)
				}
			}
			a := randomAction(random)
			wantCode, wantEvents := oracle.do(a)
			if code, events := newest.do(a); code != wantCode || !slices.Equal(events, wantEvents) {
				t.Fatalf("seed %d, step %d: got %v %q, want %v %q", seed, step, code, events, wantCode, wantEvents)
			}
			if got, want := newest.export(), oracle.export(); !slices.Equal(got, want) {
				t.Fatalf("seed %d, step %d: the export is %q, want %q", seed, step, got, want)
			}
		}
	}
}

// queuesBelow returns the items containers at or below path.
func (s *site) queuesBelow(path string) (queues []string) {
	s.st.Tree().Walk(path, "", func(n *znode.Node) bool {
		if layout.MayHoldItems(n.Path()) {
			queues = append(queues, n.Path())
		}
		return true
	})
	return queues
}
