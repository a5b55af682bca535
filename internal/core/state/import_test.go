package state

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const foreignZxid = 5<<32 + 1000 // of another service, in its sixth epoch

// foreign are nodes as another service has had them, parents first.
var foreign = []znode.Record{
	{Path: "/", Version: 2, Mzxid: 9, Created: 12, Pzxid: 5<<32 + 7},
	{Path: "/locks", Null: true, Czxid: 1<<32 + 1, Mzxid: 1<<32 + 1, Pzxid: 5 << 32, CtimeMS: 100, MtimeMS: 100, Created: 41, Kind: znode.Container},
	{Path: "/locks/n-0000000040", Czxid: 5 << 32, Mzxid: 5 << 32, Pzxid: 5 << 32, CtimeMS: 700, MtimeMS: 700},
	{Path: "/epoch", Data: []byte("7"), Czxid: 3, Mzxid: 4 << 32, Pzxid: 3, CtimeMS: 200, MtimeMS: 300, Version: 7, Aversion: 1,
		ACL: access.List{{Perms: access.All, ID: access.ID{Scheme: access.Digest, Name: "eve:aGFzaA=="}}, {Perms: access.Read, ID: access.Anyone}}},
	{Path: "/short", Czxid: 8, Mzxid: 8, Pzxid: 8, CtimeMS: 1, MtimeMS: 1, Kind: znode.TTL, TTLMS: 5000},
}

func part(number uint64, last bool, nodes ...znode.Record) wire.ImportPart {
	return wire.ImportPart{ID: 77, Part: number, Last: last, Zxid: foreignZxid, Nodes: nodes}
}

// imports applies a part as the next write of the session.
func (v *visiting) imports(p wire.ImportPart) []string {
	v.seq++
	return v.send(v.id, wire.Request{Kind: wire.Import, Seq: v.seq, Ack: v.seq - 1, Import: p})
}

func TestImportedNodesAreWhatTheyWere(t *testing.T) {
	v := newVisiting(t)
	v.want(v.imports(part(0, false, foreign[:3]...)), "21474837480: DataChanged / Created /locks Created /locks/n-0000000040", "imported", "reply ok 21474837480")
	v.want(v.imports(part(1, true, foreign[3:]...)), "21474837481: Created /epoch Created /short", "imported", "reply ok 21474837481")
	restored, err := Restore(bytes.NewReader(snapshotOf(t, v.s)))
	if err != nil || restored.Digest() != v.s.Digest() {
		t.Fatal(err)
	}
	for _, want := range foreign {
		got := restored.Tree().Get(want.Path).Record()
		got.TouchMS, got.NumChildren = 0, 0
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
	if err := pictureOf(v.s).check(); err != nil {
		t.Error(err)
	}
	e := v.brief(wire.Create, create("/locks/n-", znode.ModeEphemeralSequential))
	if e.Code != wire.CodeOK || e.Results[0].Path != "/locks/n-0000000041" || e.Zxid != foreignZxid+3-1 {
		t.Errorf("the names and zxids do not go on: %+v", e)
	}
}

func TestHadNodesOutlivesTheNodes(t *testing.T) {
	v := newVisiting(t)
	v.imports(part(0, true))
	if v.s.HadNodes() {
		t.Error("an import without nodes counts as a node")
	}
	v.brief(wire.Create, create("/a", znode.ModePersistent))
	v.brief(wire.Delete, znode.Op{Kind: znode.OpDelete, Path: "/a"})
	restored, err := Restore(bytes.NewReader(snapshotOf(t, v.s)))
	if err != nil {
		t.Fatal(err)
	}
	if err := restored.Refound(); err != nil || !restored.HadNodes() {
		t.Errorf("a restored cluster has forgotten its deleted node: %v", err)
	}
}

func TestAnImportIsRefused(t *testing.T) {
	nodes := func(r ...znode.Record) wire.ImportPart { return part(0, false, r...) }
	node := znode.Record{Path: "/a", Czxid: 1, Mzxid: 1, Pzxid: 1}
	with := func(change func(*znode.Record)) wire.ImportPart {
		r := node
		change(&r)
		return nodes(r)
	}
	noID, late := nodes(node), nodes(node)
	noID.ID, late.Zxid = 0, 1<<63
	for name, c := range map[string]struct {
		part wire.ImportPart
		want string
	}{
		"without an id":              {noID, "reply BadArguments /"},
		"with an impossible zxid":    {late, "reply BadArguments /"},
		"from its second part on":    {part(1, false, node), "reply BadArguments /"},
		"of a node without a parent": {with(func(r *znode.Record) { r.Path = "/a/b" }), "reply NoNode /a"},
		"of a node twice":            {nodes(node, node), "reply NodeExists /a"},
		"of an ephemeral node":       {with(func(r *znode.Record) { r.Kind, r.Owner = znode.Ephemeral, 7 }), "reply BadArguments /a"},
		"of an unknown kind of node": {with(func(r *znode.Record) { r.Kind = 9 }), "reply BadArguments /a"},
		"of a node from the future":  {with(func(r *znode.Record) { r.Version, r.Mzxid = 1, foreignZxid+9 }), "reply BadArguments /a"},
		"of an impossible node":      {with(func(r *znode.Record) { r.Mzxid = 2 }), "reply BadArguments /a"},
		"of a wrong list":            {with(func(r *znode.Record) { r.ACL = access.List{{ID: access.ID{Scheme: "sasl"}}} }), "reply InvalidACL /a"},
		"of the service's own nodes": {with(func(r *znode.Record) { r.Path = "/coxswain/access" }), "reply BadArguments /coxswain/access"},
		"of an illegal path":         {with(func(r *znode.Record) { r.Path = "a" }), "reply BadArguments a"},
	} {
		v := newVisiting(t)
		v.want(v.imports(c.part), c.want)
		if v.s.Tree().Len() != 0 || v.s.Zxid() > 10 {
			t.Errorf("an import %s has changed something", name)
		}
	}
}

// An import that somebody disturbs would leave a mixture of two services.
func TestAnImportNeedsTheClusterForItself(t *testing.T) {
	v := newVisiting(t)
	v.brief(wire.Create, create("/a", znode.ModePersistent))
	v.want(v.imports(part(0, false, foreign[:2]...)), "reply NotEmpty /")
	v.brief(wire.Delete, znode.Op{Kind: znode.OpDelete, Path: "/a"})
	v.imports(part(0, false, foreign[:2]...))
	digest := v.s.Digest()
	v.want(v.imports(part(0, false, foreign[:2]...)), "reply ok 21474837480") // a second time
	if v.s.Tree().Len() != 1 || digest == v.s.Digest() {                      // the session has one more write
		t.Error("a part was applied twice")
	}
	v.advance(1000)
	for _, e := range v.s.Tree().Expired(1<<62, 9) {
		v.want(v.do(func(b *Batch) { b.Reap(e) })) // its children are still to come
	}
	v.open(session.MaxTimeoutMS) // changes no node
	v.imports(part(1, false, foreign[2]))
	v.brief(wire.Create, create("/a", znode.ModePersistent))
	v.want(v.imports(part(2, true, foreign[3])), "reply BadArguments /")
}

func TestInAClosedClusterOnlyAdministratorsImport(t *testing.T) {
	c := newClusterOf(t, access.Required)
	c.do(func(b *Batch) { b.Raise(feature.Access, feature.ZooKeeper, goldenCluster) })
	request := wire.Request{Kind: wire.Import, Import: part(0, true, foreign...)}
	if code, _ := c.ask(c.openAs(alice), request); code != wire.CodeNoAuth {
		t.Errorf("alice imports: %v", code)
	}
	if code, failure := c.ask(c.admin, request); code != wire.CodeOK {
		t.Errorf("the administrator does not: %v %+v", code, failure)
	}
}

func TestBeforeItsLevelAnImportIsUnknown(t *testing.T) {
	r := newReplica(t)
	r.do(func(b *Batch) { b.Raise(feature.First, feature.ZooKeeper-1, goldenCluster) })
	r.want(r.send(r.open(session.MaxTimeoutMS), wire.Request{Kind: wire.Import, Seq: 1, Import: part(0, true, foreign...)}), "reply Unimplemented")
}

// Replicas stay equal while an import is cut into any parts, repeated, and mixed with all that servers and clients do otherwise.
func TestReplicasStayEqualDuringAnImport(t *testing.T) {
	testkit.SkipSlow(t)
	for seed := range uint64(60) {
		c, rng, tr := newComparison(seed), rand.New(rand.NewPCG(seed, 13)), newTraffic(seed)
		h, imported := Header{Server: 9, Boot: 1, TimeMS: 1}, 0
		apply := func(fill func(*Batch)) {
			var b Batch
			fill(&b)
			h.Number++
			if err := c.apply(b.Entry(nil, h), true); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if c.writing == nil && rng.IntN(3) == 0 {
				c.writing = c.restored.Snapshot()
			} else if c.writing != nil && rng.IntN(3) == 0 {
				if err := c.restore(); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
		}
		apply(func(b *Batch) {
			b.Raise(feature.First, LevelNewest, goldenCluster)
			b.Beat(1, false)
			b.Open(1, session.Secret{}, session.MaxTimeoutMS, "", nil)
		})
		id, seq := session.ID(c.live.Zxid()), session.Seq(0)
		next, number := 0, uint64(0)
		for range 40 {
			apply(func(b *Batch) {
				for range 1 + rng.IntN(3) {
					from := next
					if rng.IntN(4) > 0 {
						next = min(next+rng.IntN(3), len(foreign))
					}
					seq++
					p := part(number, next == len(foreign), foreign[from:next]...)
					if rng.IntN(5) > 0 {
						number++
					} else {
						next = from
						p.Part += uint64(rng.IntN(3))
					}
					b.Write(id, 0, wire.CodeOK, wire.AppendRequest(nil, &wire.Request{Kind: wire.Import, Seq: seq, Ack: seq - 1, Import: p})[4:])
				}
				clock := c.live.Sessions().Clock()
				b.Advance(clock, clock+100, NoSlack, c.live.Mark())
				for _, e := range c.live.Tree().Expired(int64(clock), 3) {
					b.Reap(e)
				}
			})
			if c.live.Tree().Len() > 2 {
				imported++
			}
			if err := pictureOf(c.live).check(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if rng.IntN(30) == 0 {
				entry, commands := tr.next(c.live)
				if err := c.apply(entry, commands > 0); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
		}
		if seed == 0 && imported == 0 {
			t.Error("nothing was imported")
		}
	}
}

// Others wait while a part is applied.
func BenchmarkImport(b *testing.B) {
	data := []byte(strings.Repeat("x", 100))
	nodes := make([]znode.Record, wire.ImportNodesMax)
	for i := range nodes {
		nodes[i] = znode.Record{Path: fmt.Sprintf("/item-%06d", i), Data: data, Czxid: 5, Mzxid: 5, Pzxid: 5}
	}
	for b.Loop() {
		b.StopTimer()
		v := newVisiting(b)
		entry := v.entry(func(batch *Batch) {
			r := wire.Request{Kind: wire.Import, Seq: 1, Import: part(0, true, nodes...)}
			batch.Write(v.id, 0, wire.CodeOK, wire.AppendRequest(nil, &r)[4:])
		})
		b.StartTimer()
		v.apply(entry)
	}
}
