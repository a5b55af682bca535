package state

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// visiting is a replica at the level of ZooKeeper's clients, with a session that such a client has opened.
type visiting struct {
	*replica
	id      session.ID
	attempt session.Attempt
	seq     session.Seq
}

func newVisiting(t testing.TB) *visiting {
	r := newReplica(t)
	r.do(func(b *Batch) { b.Raise(feature.First, feature.ZooKeeper, goldenCluster) })
	return &visiting{replica: r, id: r.open(session.MaxTimeoutMS), attempt: 1}
}

// step applies one command and returns its effects.
func (v *visiting) step(fill func(*Batch)) []Effect {
	v.t.Helper()
	if _, n := v.s.Begin(v.entry(fill)); n != 1 {
		v.t.Fatalf("%d commands", n)
	}
	return v.s.Step()
}

// brief applies the next write of the client.
func (v *visiting) brief(kind wire.Kind, ops ...znode.Op) Effect {
	v.t.Helper()
	v.seq++
	body := wire.AppendRequest(nil, &wire.Request{Kind: kind, Seq: v.seq, Ack: v.seq - 1, Ops: ops})[4:]
	for _, e := range v.step(func(b *Batch) { b.WriteBrief(v.id, v.attempt, wire.CodeOK, body) }) {
		if e.Kind == Replied {
			return e
		}
	}
	v.t.Fatalf("%v %v is not answered", kind, ops)
	return Effect{}
}

// attach attaches the session once more.
func (v *visiting) attach(a session.Attempt, who access.Identity) Effect {
	return v.step(func(b *Batch) { b.Attach(v.id, session.Secret{1}, a, &who, "") })[0]
}

func TestBriefCloseHasNoResultsOfEarlierWrite(t *testing.T) {
	v := newVisiting(t)
	v.brief(wire.Create, create("/a", znode.ModePersistent))
	if e := v.brief(wire.CloseSession); e.Code != wire.CodeOK || len(e.Results) > 0 {
		t.Errorf("%+v", e)
	}
}

func TestABriefWriteIsAnsweredWithValues(t *testing.T) {
	v := newVisiting(t)
	e := v.brief(wire.Multi, create("/q", znode.ModePersistent), create("/q/n-", znode.ModeEphemeralSequential), znode.Op{Kind: znode.OpSet, Path: "/q", Data: []byte("x")},
		znode.Op{Kind: znode.OpSetACL, Path: "/q", ACL: access.Open()}, znode.Op{Kind: znode.OpDelete, Path: "/q/n-0000000000"})
	if e.Code != wire.CodeOK || e.Failed != nil || e.Reply != nil || e.Session != v.id || e.Zxid != 2 || len(e.Results) != 5 {
		t.Fatalf("%+v", e)
	}
	for i, want := range []string{"/q 0 0 0", "/q/n-0000000000 0 0 0", "/q 1 0 1", "/q 1 1 1", "/q/n-0000000000 0 0 0"} {
		r := e.Results[i]
		if got := fmt.Sprintf("%s %d %d %d", r.Path, r.Stat.Version, r.Stat.Aversion, r.Stat.NumChildren); got != want {
			t.Errorf("part %d: %s, want %s", i, got, want)
		}
	}
	e = v.brief(wire.Multi, znode.Op{Kind: znode.OpDelete, Path: "/q"}, znode.Op{Kind: znode.OpDelete, Path: "/absent"})
	if e.Code != wire.CodeNoNode || e.Failed == nil || e.Failed.Index != 1 || e.Results != nil || e.Zxid != 2 {
		t.Errorf("%+v", e)
	}
}

func TestOfABriefWriteOnlyCodeAndZxidAreRecorded(t *testing.T) {
	v := newVisiting(t)
	recorded := func() (outcomes []string) {
		v.s.Sessions().Outcomes(v.id, session.Secret{1}, 1, func(seq session.Seq, reply []byte) bool {
			f, err := wire.DecodeServerFrame(wire.AppendReply(nil, 1, reply)[4:])
			outcomes = append(outcomes, fmt.Sprintf("%d %s %d %x %v", seq, f.Code.Name(), f.Zxid, f.Result, err))
			return true
		})
		return outcomes
	}
	v.brief(wire.Create, create("/a", znode.ModePersistent))
	if got := recorded(); !slices.Equal(got, []string{"1 OK 2 90 <nil>"}) {
		t.Error(got)
	}
	v.brief(wire.Create, create("/a", znode.ModePersistent))
	if got := recorded(); !slices.Equal(got, []string{"2 NodeExists 2 90 <nil>"}) {
		t.Error(got)
	}
}

// The session has moved: the number that the old connection gave its last write is given again. Without the attempt the write of the
// new connection would be taken for a repetition of it.
func TestABriefWriteFromBeforeAnAttachmentHasNoEffect(t *testing.T) {
	v := newVisiting(t)
	write := func(a session.Attempt, path string) []Effect {
		body := request(wire.Create, v.seq+1, create(path, znode.ModePersistent))
		return v.step(func(b *Batch) { b.WriteBrief(v.id, a, wire.CodeOK, body) })
	}
	if e := v.attach(2, access.Identity{}); e.Code != wire.CodeOK || e.Last != v.seq {
		t.Fatalf("%+v", e)
	}
	if told := write(1, "/late"); len(told) != 0 || v.s.Tree().Get("/late") != nil {
		t.Errorf("the write of the old connection: %+v", told)
	}
	if told := write(2, "/new"); len(told) != 2 || told[1].Results[0].Path != "/new" {
		t.Errorf("the write of the new connection: %+v", told)
	}
	if told := write(2, "/new"); len(told) != 1 || told[0].Code != wire.CodeForgotten || v.s.Tree().Len() != 1 {
		t.Errorf("proposed a second time: %+v", told)
	}
}

func TestAClosedSessionIsAnsweredBeforeItEnds(t *testing.T) {
	v := newVisiting(t)
	v.brief(wire.Create, create("/e", znode.ModeEphemeral))
	body := request(wire.CloseSession, 2)
	told := v.step(func(b *Batch) { b.WriteBrief(v.id, 1, wire.CodeOK, body) })
	if len(told) != 3 || told[0].Kind != Changed || told[1].Kind != Replied || told[1].Code != wire.CodeOK || told[1].Zxid != 3 || told[2].Kind != Ended {
		t.Errorf("%+v", told)
	}
	told = v.step(func(b *Batch) { b.WriteBrief(v.id, 1, wire.CodeOK, request(wire.CloseSession, 3)) })
	if len(told) != 1 || told[0].Code != wire.CodeSessionExpired || told[0].Failed == nil {
		t.Errorf("a write after the end: %+v", told)
	}
}

func TestBriefGuardsHaveThirtyOneBitsOfAVersion(t *testing.T) {
	v := newVisiting(t)
	// No test sets a node two billion times.
	nodes := znode.NewLoader()
	for _, r := range []znode.Record{{Path: "/", NumChildren: 1, Created: 1}, {Path: "/old", Version: 1<<31 + 5, Aversion: 1<<32 + 7}} {
		if err := nodes.Add(r); err != nil {
			t.Fatal(err)
		}
	}
	var err *znode.Error
	if v.s.tree, err = nodes.Finish(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		op      znode.Op
		version int64
		code    wire.Code
	}{
		{znode.Op{Kind: znode.OpCheck}, 5, wire.CodeOK},
		{znode.Op{Kind: znode.OpCheck}, 1<<31 + 5, wire.CodeBadVersion},
		{znode.Op{Kind: znode.OpCheck}, -2, wire.CodeBadVersion},
		{znode.Op{Kind: znode.OpCheck}, math.MaxInt32, wire.CodeBadVersion},
		{znode.Op{Kind: znode.OpSetACL}, 6, wire.CodeBadVersion},
		{znode.Op{Kind: znode.OpSetACL}, 7, wire.CodeOK},
		{znode.Op{Kind: znode.OpSet}, 5, wire.CodeOK},
		{znode.Op{Kind: znode.OpDelete}, 6, wire.CodeOK},
	} {
		c.op.Path, c.op.Guard = "/old", znode.IfVersion(c.version)
		if e := v.brief(wire.Multi, c.op); e.Code != c.code {
			t.Errorf("%v of version %d: %v", c.op.Kind, c.version, e.Code)
		}
	}
}

// Clients of ZooKeeper tell a node without data from one with empty data. Native clients read both as empty data.
func TestNullDataIsNotEmptyData(t *testing.T) {
	v := newVisiting(t)
	v.brief(wire.Create, znode.Op{Kind: znode.OpCreate, Path: "/null", Null: true})
	digest := v.s.Digest()
	v.brief(wire.Set, znode.Op{Kind: znode.OpSet, Path: "/null", Data: []byte{}})
	v.brief(wire.Create, create("/empty", znode.ModePersistent))
	v.brief(wire.Set, znode.Op{Kind: znode.OpSet, Path: "/empty", Null: true})
	native := v.open(session.MaxTimeoutMS)
	v.write(native, wire.Create, 1, znode.Op{Kind: znode.OpCreate, Path: "/native", Null: true})
	v.write(native, wire.CopyTree, 2, znode.Op{Kind: znode.OpCopyTree, Path: "/empty", To: "/copy"})
	restored, err := Restore(bytes.NewReader(snapshotOf(t, v.s)))
	if err != nil || restored.Digest() != v.s.Digest() || digest == v.s.Digest() {
		t.Fatal(err)
	}
	for path, null := range map[string]bool{"/": false, "/null": false, "/empty": true, "/native": true, "/copy": true} {
		n := restored.Tree().Get(path)
		if n.Null() != null || n.Data() != nil || n.Stat().DataLength != 0 {
			t.Errorf("%s: null %v, data %v", path, n.Null(), n.Data())
		}
	}
}

func TestABriefMultiMayHaveTwentyThousandOperations(t *testing.T) {
	v := newVisiting(t)
	ops := make([]znode.Op, znode.MaxOpsZooKeeper)
	for i := range ops {
		ops[i] = create(fmt.Sprintf("/n-%d", i), znode.ModePersistent)
	}
	if e := v.brief(wire.Multi, ops...); e.Code != wire.CodeOK || len(e.Results) != len(ops) {
		t.Errorf("%v, %d results", e.Code, len(e.Results))
	}
	if e := v.brief(wire.Multi, append(ops, ops[0])...); e.Code != wire.CodeTooMany {
		t.Errorf("one more: %v", e.Code)
	}
	native := v.open(session.MaxTimeoutMS)
	v.want(v.write(native, wire.Multi, 1, ops[:wire.OpsMax+1]...), "reply TooMany")
}

// A client proves who it is after it has attached its session, and again after each reconnect.
func TestAClientIsIdentifiedOnItsConnection(t *testing.T) {
	v := newVisiting(t)
	digest := access.ID{Scheme: access.Digest, Name: "eve:aGFzaA=="}
	home := access.Identity{IDs: []access.ID{{Scheme: access.IP, Name: "10.1.2.3"}}}
	proven := access.Identity{User: "eve", IDs: append(slices.Clone(home.IDs), digest)}
	identify := func(a session.Attempt) []Effect {
		v.seq++
		return v.step(func(b *Batch) { b.Identify(v.id, a, v.seq, &proven) })
	}
	v.attach(2, home)
	v.attempt = 2
	if e := v.brief(wire.Create, znode.Op{Kind: znode.OpCreate, Path: "/early", ACL: access.Creator()}); e.Code != wire.CodeInvalidACL {
		t.Errorf("nobody is the creator: %v", e.Code)
	}
	if told := identify(2); len(told) != 1 || told[0].Kind != Replied || told[0].Code != wire.CodeOK || len(told[0].Results) != 0 {
		t.Errorf("%+v", told)
	}
	if e := v.brief(wire.Create, znode.Op{Kind: znode.OpCreate, Path: "/hers", ACL: access.List{{Perms: access.All, ID: digest}}}); e.Code != wire.CodeOK {
		t.Error(e.Code)
	}
	add := func() wire.Code { return v.brief(wire.Create, create("/hers/n-", znode.ModePersistentSequential)).Code }
	if code := add(); code != wire.CodeOK {
		t.Error(code)
	}
	restored, err := Restore(bytes.NewReader(snapshotOf(t, v.s)))
	if err != nil || restored.Digest() != v.s.Digest() {
		t.Fatal(err)
	}
	v.s = restored
	if e := v.attach(3, home); e.Code != wire.CodeOK {
		t.Fatalf("the session is attached by its password alone: %v", e.Code)
	}
	if told := identify(2); len(told) != 0 {
		t.Errorf("from before the attachment: %+v", told)
	}
	v.seq--
	v.attempt = 3
	if code := add(); code != wire.CodeNoAuth {
		t.Errorf("before it has proven who it is again: %v", code)
	}
	identify(3)
	if code := add(); code != wire.CodeOK {
		t.Error(code)
	}
}

// A session that a user has opened stays the user's, whoever else the client says it is.
func TestIdentifyDoesNotGiveASessionAway(t *testing.T) {
	v := newVisiting(t)
	v.attach(2, alice)
	v.step(func(b *Batch) { b.Identify(v.id, 2, 1, &nobody) })
	restored, err := Restore(bytes.NewReader(snapshotOf(t, v.s)))
	if err != nil || restored.Digest() != v.s.Digest() {
		t.Fatal(err)
	}
	v.s = restored
	if e := v.attach(3, bob); e.Code != wire.CodeSessionExpired {
		t.Errorf("bob: %v", e.Code)
	}
	if e := v.attach(3, alice); e.Code != wire.CodeOK {
		t.Errorf("alice: %v", e.Code)
	}
}

// Servers of the releases before do not know the commands, so they have no effect on any server until all know them.
func TestBeforeTheLevelOfZooKeeperNothingIsBrief(t *testing.T) {
	r := newReplica(t)
	r.do(func(b *Batch) { b.Raise(feature.First, feature.ZooKeeper-1, goldenCluster) })
	id := r.open(session.MaxTimeoutMS)
	before := r.s.Digest()
	r.want(r.do(func(b *Batch) {
		b.WriteBrief(id, 1, wire.CodeOK, request(wire.Create, 1, create("/a", znode.ModePersistent)))
		b.Identify(id, 1, 1, &alice)
		b.Write(id, 0, wire.CodeOK, request(wire.Create, 1, create("/b", znode.ModePersistent)))
	}), "2: Created /b", "reply ok 2")
	if r.s.Digest() == before || r.s.Tree().Len() != 1 {
		t.Error("a command of a later level has changed the state")
	}
	r.write(id, wire.Create, 2, znode.Op{Kind: znode.OpCreate, Path: "/null", Null: true})
	if n := r.s.Tree().Get("/null"); n == nil || n.Null() {
		t.Error("null data are not empty data")
	}
}
