package native

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var modelSeeds = flag.Uint64("mirror.seeds", 4, "number of schedules for TestMirrorModel")

// cluster is a state machine with its history and one administrator's session.
type cluster struct {
	*testing.T
	*state.State
	history *watch.Ring
	reader  *access.Caller // of batches; nil may read everything
	entries uint64
	session session.ID
	seq     session.Seq
}

func newCluster(t *testing.T, id byte, level state.Level) *cluster {
	c := &cluster{T: t, State: state.New(), history: watch.NewRing(watch.RingBytes, watch.RingAgeMS)}
	var b state.Batch
	b.Raise(feature.First, level, state.ClusterID{id})
	b.Beat(1, false)
	b.Open(1, session.Secret{1}, session.MaxTimeoutMS, "", &access.Identity{Super: true})
	c.apply(&b)
	c.session = session.ID(c.Zxid())
	return c
}

// apply applies an entry as a server does, and returns the code of its last reply.
func (c *cluster) apply(b *state.Batch) (code wire.Code) {
	c.entries++
	_, commands := c.Begin(b.Entry(nil, state.Header{Server: 1, Boot: 1, Number: c.entries, TimeMS: 1.8e12 + int64(c.entries)}))
	for range commands {
		effects := c.Step()
		if nodes := c.ReplacedACLs(); len(nodes) > 0 {
			c.history.AppendACLs(c.ReplacedAt(), nodes, 0)
		}
		for _, e := range effects {
			if e.Kind == state.Changed {
				c.history.Append(e.Zxid, e.Changes, 0)
			} else if e.Kind == state.Replied {
				code, _ = e.Rejection()
			} else if e.Kind == state.Demoted || e.Kind == state.Promoted || e.Kind == state.Imported || e.Kind == state.Refounded {
				c.history.Break(e.Detail, e.Zxid)
			}
		}
	}
	return code
}

func (c *cluster) send(r wire.Request) wire.Code {
	r.Seq, r.Ack = c.seq+1, c.seq
	c.seq++
	frame := wire.AppendRequest(nil, &r)[4:]
	if len(frame) > wire.FrameMax {
		c.Fatalf("a request has %d bytes", len(frame))
	}
	var b state.Batch
	b.Write(c.session, 0, wire.CodeOK, frame)
	return c.apply(&b)
}

func (c *cluster) write(ops ...znode.Op) wire.Code {
	return c.send(wire.Request{Kind: wire.Multi, Ops: ops})
}

func (c *cluster) mirror(action wire.MirrorAction, root string, b wire.MirrorBatch) wire.Code {
	return c.send(wire.Request{Kind: wire.Mirror, Mirror: &wire.MirrorCommand{Action: action, Path: root, Batch: b, SequenceGap: 1000}})
}

func (c *cluster) respond(req *wire.Request) ([]byte, wire.Code) {
	out, code, _ := new(Responder).Respond(nil, View{State: c.State, History: c.history, Caller: c.reader}, req)
	return out, code
}

func (c *cluster) requestBatch(root string, from wire.Checkpoint) ([]byte, wire.Code) {
	return c.respond(&wire.Request{Kind: wire.Changes, Path: root, Since: from.Zxid, After: from.Next})
}

func (c *cluster) batch(root string, from wire.Checkpoint) wire.MirrorBatch {
	return c.batchFor(&wire.Request{Kind: wire.Changes, Path: root, Since: from.Zxid, After: from.Next})
}

func (c *cluster) batchFor(req *wire.Request) wire.MirrorBatch {
	out, code := c.respond(req)
	reply, _ := wire.DecodeServerFrame(out[4:])
	b, err := wire.DecodeMirrorBatch(reply.Result)
	if code != wire.CodeOK || err != nil {
		c.Fatalf("batch from %v at %q: %v, %v", req.Since, req.After, code, err)
	}
	return b
}

func (c *cluster) checkpoint() wire.Checkpoint { return c.Mirrors()[0].Checkpoint }

// catchUp applies batches until the subtree at root is current, and returns their number.
func (c *cluster) catchUp(root string, source *cluster) (batches int) {
	for c.checkpoint() != (wire.Checkpoint{Zxid: source.Zxid()}) {
		if code := c.mirror(wire.MirrorApply, root, source.batch(c.Mirrors()[0].SourcePath, c.checkpoint())); code != wire.CodeOK || batches > 1000 {
			c.Fatalf("batch %d: %v", batches, code)
		}
		batches++
	}
	return batches
}

// image describes everything that a mirror preserves of the subtree at root.
func (c *cluster) image(root string) map[string]string {
	nodes := map[string]string{}
	c.Tree().Walk(root, "", func(n *znode.Node) bool {
		if s, data := n.Stat(), n.Data(); s.Kind != znode.Ephemeral {
			nodes[nodepath.Rebase(n.Path(), root, "/")] = fmt.Sprint(
				data[:min(len(data), 2)], len(data), n.Null(), n.ACL(), s.Kind, s.TTLMS, s.Version, s.Aversion, s.CtimeMS, s.MtimeMS)
		}
		return true
	})
	return nodes
}

// restart replaces the state by its snapshot, which also verifies the tree and the digest.
func (c *cluster) restart() {
	var file bytes.Buffer
	snapshot := c.Snapshot()
	defer snapshot.Close()
	err := snapshot.WriteTo(&file, new(sync.Mutex), nil)
	if err == nil {
		c.State, err = state.Restore(&file)
	}
	if err != nil {
		c.Fatal(err)
	}
	c.history.Reset(c.Zxid())
}

var largeValue = make([]byte, 400<<10)

func randomOps(r *rand.Rand, root string) (ops []znode.Op) {
	path := func() string {
		path := root
		for range r.IntN(3) + min(r.IntN(20), 1) {
			path += []string{"/a", "/a-", "/b"}[r.IntN(3)]
		}
		return path
	}
	for range 1 + r.IntN(3) {
		op := znode.Op{Path: path(), Data: []byte{byte(r.Uint32())}, Null: r.IntN(10) == 0}
		if r.IntN(5) == 0 {
			op.Data = largeValue // so that copies take several batches
		}
		if r.IntN(3) == 0 {
			op.ACL = access.List{{Perms: access.Perms(1 + r.IntN(7)), ID: access.Anyone}}
		}
		op.Kind = []znode.OpKind{
			znode.OpCreate, znode.OpCreate, znode.OpCreate, znode.OpCreate, znode.OpCreate, znode.OpSet, znode.OpSet, znode.OpSetACL,
			znode.OpDelete, znode.OpDeleteTree, znode.OpCopyTree, znode.OpCopyTree, znode.OpMoveTree,
		}[r.IntN(13)]
		if op.To, op.Flags = path(), znode.CreateParents; r.IntN(2) == 0 {
			op.Mode = znode.Mode(r.IntN(7))
		}
		if op.Mode.Sequential() && op.Path == root {
			op.Path += "/" // otherwise the node would be a sibling of root
		}
		if op.Mode.Kind() == znode.TTL {
			op.TTLMS = 1 + r.Int64N(5)
		}
		ops = append(ops, op)
	}
	return ops
}

// A modelLink is a mirror between two clusters, with the batches that its processes have in flight.
type modelLink struct {
	source, target *cluster
	from, to       string
	inFlight       []wire.MirrorBatch
	past           map[znode.Zxid]map[string]string // the source's images
}

// step fetches a batch, or delivers one late, twice or out of order.
func (l *modelLink) step(r *rand.Rand) {
	at := l.target.checkpoint()
	if n := len(l.inFlight); n == 0 || r.IntN(2) == 0 {
		if n > 0 && r.IntN(3) == 0 {
			at = l.inFlight[n-1].To // pipelined
		}
		l.inFlight = append(l.inFlight[max(0, n-3):], l.source.batch(l.from, at))
		return
	}
	b, want := l.inFlight[max(r.IntN(len(l.inFlight)), r.IntN(len(l.inFlight)))], wire.CodeMismatch
	if b.From == at {
		want = wire.CodeOK
	}
	if code := l.target.mirror(wire.MirrorApply, l.to, b); code != want {
		l.target.Fatalf("batch from %v at %v: %v, want %v", b.From, at, code, want)
	}
}

// check verifies that the copied nodes equal the source's at the checkpoint.
func (l *modelLink) check() {
	l.past[l.source.Zxid()] = l.source.image(l.from)
	at := l.target.checkpoint()
	got, want := l.target.image(l.to), maps.Clone(l.past[at.Zxid])
	for _, image := range []map[string]string{got, want} {
		maps.DeleteFunc(image, func(path, _ string) bool { return !at.Complete() && nodepath.Compare(path, at.Next) >= 0 })
	}
	if !maps.Equal(got, want) {
		l.target.Fatalf("%s at %v:\n got %v\nwant %v", l.to, at, got, want)
	}
	if due := l.target.Tree().Expired(1<<50, 1); at.Complete() && len(due) > 0 {
		l.target.Fatalf("%s would expire in the standby", due[0].Path)
	}
}

// TestMirrorModel runs a chain of two mirrors through random writes, gaps, restarts and competing
// mirror processes, and then promotes the end of the chain.
func TestMirrorModel(t *testing.T) {
	testkit.SkipSlow(t)
	var partial, gaps int64
	for seed := range *modelSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			a, b, c := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest), newCluster(t, 3, state.LevelNewest)
			for range 30 {
				a.write(randomOps(r, "/app")...)
				b.write(randomOps(r, "/standby/app")...)
			}
			links := []*modelLink{{source: a, target: b, from: "/app", to: "/standby/app"}, {source: b, target: c, from: "/standby/app", to: "/c"}}
			for _, l := range links {
				l.past = map[znode.Zxid]map[string]string{}
				if code := l.target.mirror(wire.MirrorReset, l.to, l.source.batch(l.from, wire.Checkpoint{Next: "/"})); code != wire.CodeOK {
					t.Fatal(code)
				}
			}
			for range 600 {
				for _, l := range links {
					l.check()
				}
				if !b.checkpoint().Complete() {
					partial++
				}
				if got := c.image("/c"); c.checkpoint().Complete() &&
					!slices.ContainsFunc(slices.Collect(maps.Values(links[0].past)), func(want map[string]string) bool { return maps.Equal(got, want) }) {
					t.Fatalf("the end of the chain equals no state of its origin: %v", got)
				}
				switch n := r.IntN(100); {
				case n < 45:
					a.write(randomOps(r, "/app")...)
				case n < 50:
					if b.write(randomOps(r, "/standby/app")...) == wire.CodeOK || b.write(znode.Op{Kind: znode.OpCreate, Path: "/standby/app/new", Flags: znode.CreateParents}) == wire.CodeOK {
						t.Fatal("a direct write was applied")
					}
				case n < 51:
					[]*cluster{a, b, c}[r.IntN(3)].restart()
				default:
					links[r.IntN(2)].step(r)
				}
			}
			gaps += b.Mirrors()[0].Resyncs
			for _, l := range links {
				l.target.catchUp(l.to, l.source)
				l.check()
			}
			if code := a.mirror(wire.MirrorReset, "/app", c.batch("/c", wire.Checkpoint{Next: "/"})); code != wire.CodeBadArguments {
				t.Fatalf("closing the cycle: %v", code)
			}
			checkPromotion(a, c, links[1])
		})
	}
	if partial == 0 || gaps == 0 {
		t.Errorf("the schedules had %d steps with a partial copy and %d resynchronizations", partial, gaps)
	}
}

func checkPromotion(origin, c *cluster, l *modelLink) {
	origin.Tree().Walk("/app", "", func(n *znode.Node) bool {
		if copied := c.Tree().Get(nodepath.Rebase(n.Path(), "/app", "/c")); copied != nil && copied.Created() < n.Created() {
			c.Fatalf("%s has sequence counter %d, the source %d", copied.Path(), copied.Created(), n.Created())
		}
		return true
	})
	frozen := l.source.batch(l.from, c.checkpoint())
	for range 100 { // fences and sequence numbers that no mirror sees
		origin.write(znode.Op{Kind: znode.OpCreate, Path: "/app/lock-", Mode: znode.ModeEphemeralSequential, Flags: znode.CreateParents})
	}
	before := c.Tree().Get("/c")
	if code := c.mirror(wire.MirrorPromote, "/c", wire.MirrorBatch{}); code != wire.CodeOK || c.Zxid() <= origin.Zxid() {
		c.Fatalf("promotion: %v, zxid %v, the source's %v", code, c.Zxid(), origin.Zxid())
	}
	if before != nil && before.Kind() == znode.Persistent && c.Tree().Get("/c").Created() != before.Created()+1000 {
		c.Fatal("the promotion skipped no sequence numbers")
	}
	c.restart()
	if code := c.mirror(wire.MirrorApply, "/c", frozen); code != wire.CodeMismatch {
		c.Fatalf("batch after the promotion: %v", code)
	}
	if code := c.write(znode.Op{Kind: znode.OpCreate, Path: "/c/new", Flags: znode.CreateParents}); code != wire.CodeOK {
		c.Fatalf("write after the promotion: %v", code)
	}
}

// fill creates n small nodes below root.
func (c *cluster) fill(root string, n int) {
	ops := make([]znode.Op, n)
	for i := range ops {
		ops[i] = znode.Op{Kind: znode.OpCreate, Path: fmt.Sprintf("%s/%d/%d", root, i/1000, i), Flags: znode.CreateParents}
	}
	for ops := range slices.Chunk(ops, znode.MaxOps) {
		if code := c.write(ops...); code != wire.CodeOK {
			c.Fatal(code)
		}
	}
}

func TestMirrorAtLimits(t *testing.T) {
	testkit.SkipSlow(t)
	source, target := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest)
	source.fill("/app/a", 20_000)
	target.fill("/app/stale", 110_000) // more than one batch may delete
	if code := target.mirror(wire.MirrorReset, "/app", source.batch("/app", wire.Checkpoint{Next: "/"})); code != wire.CodeOK {
		t.Fatal(code)
	}
	if code := target.mirror(wire.MirrorPromote, "/app", wire.MirrorBatch{}); code != wire.CodeNotReached {
		t.Errorf("promoting a partial copy: %v", code)
	}
	target.catchUp("/app", source)
	large := znode.Op{Kind: znode.OpCreate, Path: "/app/large/" + strings.Repeat("x", 4000), Mode: znode.ModePersistentSequential,
		Data: make([]byte, znode.MaxDataBytes), Flags: znode.CreateParents}
	for _, step := range []struct {
		op     znode.Op
		atomic bool
	}{
		{znode.Op{Kind: znode.OpMoveTree, Path: "/app/a", To: "/app/b"}, true},
		{large, true},
		{large, true},
		{znode.Op{Kind: znode.OpCopyTree, Path: "/app/large", To: "/app/larger"}, false},
		{znode.Op{Kind: znode.OpDeleteTree, Path: "/app/large"}, true},
	} {
		resyncs := target.Mirrors()[0].Resyncs
		if code := source.write(step.op); code != wire.CodeOK {
			t.Fatal(code)
		}
		batches := target.catchUp("/app", source)
		if reported := target.Mirrors()[0].Resyncs > resyncs; (batches == 1) != step.atomic || reported == step.atomic {
			t.Errorf("%v took %d batches; resynchronization reported: %t", step.op.Kind, batches, reported)
		}
	}
	if !maps.Equal(source.image("/app"), target.image("/app")) {
		t.Error("the standby differs from its source")
	}
	for steps := 0; target.Mirrors()[0].Phase != wire.MirrorPromoted; steps++ {
		want := wire.CodeThrottled
		if steps == 0 { // still a standby
			want = wire.CodeNoAuth
		}
		if code := target.write(large); code != want {
			t.Fatalf("write after %d steps of the promotion: %v", steps, code)
		}
		if code := target.mirror(wire.MirrorPromote, "/app", wire.MirrorBatch{}); code != wire.CodeOK {
			t.Fatal(code)
		}
	}
	target.Tree().Walk("/app", "", func(n *znode.Node) bool {
		if want := source.Tree().Get(n.Path()).Created() + 1000; n.Created() != want {
			t.Fatalf("%s has sequence counter %d, want %d", n.Path(), n.Created(), want)
		}
		return true
	})
}

func TestMirrorNeedsFeatureLevel(t *testing.T) {
	source, target := newCluster(t, 1, feature.Mirror-1), newCluster(t, 2, feature.Mirror-1)
	source.fill("/app", 1)
	if code := target.mirror(wire.MirrorStart, "/app", source.batch("/app", wire.Checkpoint{Next: "/"})); code != wire.CodeUnimplemented {
		t.Errorf("below the level: %v", code)
	}
}

// FuzzMirrorBatch checks that no batch can leave a state whose snapshot does not load.
func FuzzMirrorBatch(f *testing.F) {
	f.Add(wire.AppendMirrorBatch(nil, &wire.MirrorBatch{Path: "/app", From: wire.Checkpoint{Next: "/"}, Listed: "/", Deltas: []znode.Delta{
		{Op: znode.DeltaPut, Record: znode.Record{Path: "/", Created: 7, ACL: access.Open()}},
		{Op: znode.DeltaDelete, Record: znode.Record{Path: "/0/1"}},
		{Op: znode.DeltaPut, Record: znode.Record{Path: "/0", Kind: znode.TTL, TTLMS: 1}},
		{Op: znode.DeltaCount, Record: znode.Record{Path: "/0", Created: 2}},
	}}))
	f.Add(wire.AppendMirrorBatch(nil, &wire.MirrorBatch{Path: "/app", From: wire.Checkpoint{Next: "/"}, To: wire.Checkpoint{Leases: true}, Deltas: []znode.Delta{
		{Op: znode.DeltaPut, Record: znode.Record{Path: "/0/1", Kind: znode.Ephemeral, Owner: 7, Origin: znode.Origin{Czxid: 1, Mzxid: 2}}},
		{Op: znode.DeltaPut, Record: znode.Record{Path: "/leases"}},
		{Op: znode.DeltaPut, Record: znode.Record{Path: "/leases/0000000000000007", Kind: znode.TTL, TTLMS: 9000}, LeftMS: 5000},
	}}))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		b, err := wire.DecodeMirrorBatch(encoded)
		if err != nil || len(encoded) > wire.MirrorBatchBytesMax {
			return
		}
		c := newCluster(t, 1, state.LevelNewest)
		c.fill("/app", 3)
		c.mirror(wire.MirrorReset, "/app", b)
		c.restart()
		c.mirror(wire.MirrorPromote, "/app", b)
		c.restart()
	})
}

// asAnonymous returns a function that sends Mirror requests from a session without a login.
func (c *cluster) asAnonymous() func(wire.MirrorAction, string, wire.MirrorBatch) wire.Code {
	var b state.Batch
	b.Open(2, session.Secret{2}, session.MaxTimeoutMS, "", nil)
	c.apply(&b)
	id, seq := session.ID(c.Zxid()), session.Seq(0)
	return func(action wire.MirrorAction, root string, b wire.MirrorBatch) wire.Code {
		swap := func() { c.session, c.seq, id, seq = id, seq, c.session, c.seq }
		swap()
		defer swap()
		return c.mirror(action, root, b)
	}
}

// firstBatch returns a complete copy that consists of deltas.
func firstBatch(deltas ...znode.Delta) wire.MirrorBatch {
	return wire.MirrorBatch{Path: "/", From: wire.Checkpoint{Next: "/"}, Listed: "/", Deltas: deltas}
}

func put(r znode.Record) znode.Delta { return znode.Delta{Op: znode.DeltaPut, Record: r} }

var readOnly = access.List{{Perms: access.Read, ID: access.Anyone}}

// A node that passes these limits would make every later snapshot unloadable.
func TestForeignCountersLeaveRoomForWrites(t *testing.T) {
	const limit = 1 << 61
	for _, r := range []znode.Record{{Path: "/", Version: limit}, {Path: "/", Aversion: limit}, {Path: "/", Created: limit}} {
		for _, load := range []func(*cluster) wire.Code{
			func(c *cluster) wire.Code { return c.mirror(wire.MirrorStart, "/", firstBatch(put(r))) },
			func(c *cluster) wire.Code {
				return c.send(wire.Request{Kind: wire.Import, Import: wire.ImportPart{ID: 1, Last: true, Nodes: []znode.Record{r}}})
			},
		} {
			c := newCluster(t, 1, state.LevelNewest)
			if code := load(c); code != wire.CodeBadArguments {
				t.Errorf("%+v: %v", r, code)
			}
			c.mirror(wire.MirrorPromote, "/", wire.MirrorBatch{})
			c.write(znode.Op{Kind: znode.OpSet, Path: "/"}, znode.Op{Kind: znode.OpSetACL, Path: "/"}, znode.Op{Kind: znode.OpCreate, Path: "/a"})
			c.restart()
		}
	}
}

func TestMirrorRejectsChangingKindInPlace(t *testing.T) {
	c := newCluster(t, 1, state.LevelNewest)
	b := firstBatch(put(znode.Record{Path: "/"}), put(znode.Record{Path: "/", Kind: znode.Container}))
	if code := c.mirror(wire.MirrorStart, "/app", b); code != wire.CodeBadArguments {
		t.Errorf("%v; the tree tracks expiring nodes: %t", code, c.Tree().HasExpiring())
	}
}

func TestMirrorOfAbsentRootNeedsPermissionOnAncestor(t *testing.T) {
	c := newCluster(t, 1, state.LevelNewest)
	c.write(znode.Op{Kind: znode.OpCreate, Path: "/protected", ACL: readOnly})
	anonymous := c.asAnonymous()
	for _, action := range []wire.MirrorAction{wire.MirrorStart, wire.MirrorReset} {
		if code := anonymous(action, "/protected/a/b", firstBatch()); code != wire.CodeNoAuth {
			t.Errorf("%v: %v", action, code)
		}
	}
	c.mirror(wire.MirrorStart, "/protected/c", firstBatch())
	if code := anonymous(wire.MirrorPromote, "/protected/c", wire.MirrorBatch{}); code != wire.CodeNoAuth {
		t.Errorf("promotion: %v", code)
	}
	if code := anonymous(wire.MirrorStart, "/open/a", firstBatch()); code != wire.CodeOK {
		t.Errorf("below an open node: %v", code)
	}
}

var writeOnly = access.List{{Perms: access.Write, ID: access.Anyone}}

func TestChangesRevealNoHiddenNames(t *testing.T) {
	c := newCluster(t, 1, state.LevelNewest)
	c.reader = c.CallerOf(access.Identity{})
	for _, path := range []string{"/private", "/private/gone", "/private/kept"} {
		c.write(znode.Op{Kind: znode.OpCreate, Path: path, ACL: writeOnly})
	}
	c.write(znode.Op{Kind: znode.OpDelete, Path: "/private/gone"})
	for _, since := range []znode.Zxid{c.Zxid() - 1, c.Zxid()} {
		want, _ := c.requestBatch("/", wire.Checkpoint{Zxid: since, Next: "/private/a"})
		for _, next := range []string{"/private/h", "/private/kept/a", "/private/z"} {
			if got, code := c.requestBatch("/", wire.Checkpoint{Zxid: since, Next: next}); code != wire.CodeNoAuth || !bytes.Equal(got, want) {
				t.Errorf("from %s since %v: %q, want %q", next, since, got, want)
			}
		}
	}
}

func TestMirrorResumesOnceNoNodeIsUnreadable(t *testing.T) {
	const path = "/app/private"
	for name, fix := range map[string]znode.Op{
		"opened":  {Kind: znode.OpSetACL, ACL: access.Open()},
		"deleted": {Kind: znode.OpDelete},
	} {
		t.Run(name, func(t *testing.T) {
			source, target := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest)
			source.reader = source.CallerOf(access.Identity{})
			source.write(znode.Op{Kind: znode.OpCreate, Path: "/app"}, znode.Op{Kind: znode.OpCreate, Path: path})
			target.mirror(wire.MirrorStart, "/app", source.batch("/app", wire.Checkpoint{Next: "/"}))
			source.write(znode.Op{Kind: znode.OpSetACL, Path: path, ACL: writeOnly})
			source.write(znode.Op{Kind: znode.OpCreate, Path: "/app/z", Data: make([]byte, batchBytes)}) // ends the batch
			source.write(znode.Op{Kind: znode.OpCreate, Path: "/app/secret", ACL: writeOnly})
			for _, fix.Path = range []string{path, "/app/secret"} {
				if _, code := source.requestBatch("/app", target.checkpoint()); code != wire.CodeNoAuth {
					t.Fatalf("while %s is unreadable: %v", fix.Path, code)
				}
				source.write(fix)
			}
			target.catchUp("/app", source)
			if got, want := target.image("/app"), source.image("/app"); !maps.Equal(got, want) {
				t.Errorf("the standby has %v, want %v", got, want)
			}
		})
	}
}

func TestMirrorCannotExhaustZxidsAnonymously(t *testing.T) {
	c := newCluster(t, 1, state.LevelNewest)
	anonymous, b := c.asAnonymous(), firstBatch()
	b.Fence = 1<<61 - 1<<53
	if code := anonymous(wire.MirrorStart, "/app", b); code != wire.CodeNoAuth {
		t.Errorf("with fence %v: %v", b.Fence, code)
	}
	b.Fence = 1<<53 - 1 // the source's clock is ahead
	anonymous(wire.MirrorReset, "/app", b)
	if code := anonymous(wire.MirrorPromote, "/app", b); code != wire.CodeOK || c.Zxid() <= b.Fence {
		t.Errorf("with fence %v: %v, zxid %v", b.Fence, code, c.Zxid())
	}
}

func TestMirrorsHidesNamesFromReadersOfTheRoot(t *testing.T) {
	c := newCluster(t, 1, state.LevelNewest)
	b := firstBatch(put(znode.Record{Path: "/", ACL: readOnly}), put(znode.Record{Path: "/private", ACL: access.List{{Perms: access.Write, ID: access.Anyone}}}))
	b.To.Next = "/private/secret"
	c.mirror(wire.MirrorStart, "/app", b)
	c.send(wire.Request{Kind: wire.Mirror, Mirror: &wire.MirrorCommand{Action: wire.MirrorReport, Path: "/app", Problem: "/app/private/secret"}})
	c.write(znode.Op{Kind: znode.OpCreate, Path: "/app/private/secret"})
	for super, want := range map[bool]int{false: 0, true: 3} {
		out, _, _ := new(Responder).Respond(nil, View{State: c.State, Caller: c.CallerOf(access.Identity{Super: super})}, &wire.Request{Kind: wire.Mirrors, Path: "/"})
		reply, _ := wire.DecodeServerFrame(out[4:])
		var m wire.MirrorState
		_, err := wire.DecodeMirrors(reply.Result, func(listed wire.MirrorState) { m = listed })
		if err != nil || bytes.Count(out, []byte("secret")) != want || m.Checkpoint.Complete() || m.Problem == "" || m.Rejected != 1 {
			t.Errorf("administrator %t: %+v, %v", super, m, err)
		}
	}
}
