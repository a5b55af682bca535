package state

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var (
	firstEtcdPart = wire.ImportPart{Keyspace: keyspace.Root(""), Zxid: 100, Nodes: []znode.Record{{Data: []byte("source")}}}
	importedLease = znode.Record{Path: etcdSpace.Lease(7), TTLMS: 3_600_000, TouchMS: 3_597_000}
	importedKey   = znode.Record{Path: etcdSpace.Keys + "/a", Data: []byte("x"), Czxid: 2, Mzxid: 99, Version: 4, Owner: 7}
)

func newEtcdImporter(t *testing.T, level Level) *visiting {
	r := newReplicaAt(t, level)
	return &visiting{replica: r, id: r.open(session.MaxTimeoutMS), attempt: 1}
}

// nextEtcdPart returns a part that continues the unfinished import.
func (v *visiting) nextEtcdPart(nodes ...znode.Record) wire.ImportPart {
	return wire.ImportPart{Keyspace: keyspace.Root(""), Part: uint64(v.s.Tree().Get(etcdSpace.Import()).Stat().Mzxid), Nodes: nodes}
}

// wantImport applies p, and checks the code of its reply. A rejected part must change no node.
func (v *visiting) wantImport(p wire.ImportPart, code string) {
	v.t.Helper()
	before := v.s.Tree().Digest()
	told := v.imports(p)
	if !strings.HasPrefix(told[len(told)-1], "reply "+code) || code != "ok" && v.s.Tree().Digest() != before {
		v.t.Errorf("%+v: got %q, want %s", p, told, code)
	}
}

func TestEtcdImportNeedsItsLevel(t *testing.T) {
	newEtcdImporter(t, feature.EtcdImport-1).wantImport(firstEtcdPart, "BadArguments")
}

func TestEtcdImportRejectsInvalidParts(t *testing.T) {
	v := newEtcdImporter(t, feature.EtcdImport)
	for _, test := range []struct {
		code   string
		change func(*wire.ImportPart)
	}{
		{"BadArguments", func(p *wire.ImportPart) { p.Keyspace = "/app" }},
		{"BadArguments", func(p *wire.ImportPart) { p.Keyspace = "etcd" }},
		{"BadArguments", func(p *wire.ImportPart) { p.Keyspace = keyspace.Root("absent") }},
		{"BadArguments", func(p *wire.ImportPart) { p.Nodes = nil }},
		{"BadArguments", func(p *wire.ImportPart) { p.ID = 1 }},
		{"BadArguments", func(p *wire.ImportPart) { p.Zxid, p.Reserve = 1<<63, 1<<63 }},
		{"NoAuth", func(p *wire.ImportPart) { p.Zxid = zxidEra }},
		{"Mismatch", func(p *wire.ImportPart) { p.Part = 1 }},
	} {
		p := firstEtcdPart
		test.change(&p)
		v.wantImport(p, test.code)
	}
	v.wantImport(firstEtcdPart, "ok")
	v.wantImport(firstEtcdPart, "NodeExists")
	for _, change := range []func(*znode.Record){
		func(r *znode.Record) { r.Path = "" },
		func(r *znode.Record) { r.Path = "/app" },
		func(r *znode.Record) { r.Path = access.UserRoot + "/eve" },
		func(r *znode.Record) { r.Path = keyspace.At(keyspace.Root("other")).Keys + "/a" },
		func(r *znode.Record) { r.Path, r.TTLMS, r.TouchMS = etcdSpace.Lease(8), 1000, -1 },
		func(r *znode.Record) { r.Path, r.TTLMS = etcdSpace.Lease(8), znode.MaxTTLMS+1 },
		func(r *znode.Record) { r.Czxid = 0 },
		func(r *znode.Record) { r.Czxid = 100 },
		func(r *znode.Record) { r.Mzxid = v.s.Zxid() },
		func(r *znode.Record) { r.Version = -1 },
		func(r *znode.Record) { r.Data = make([]byte, 3<<19+1) },
	} {
		r := importedKey
		change(&r)
		v.wantImport(v.nextEtcdPart(importedLease, r), "BadArguments")
	}
	v.wantImport(v.nextEtcdPart(importedLease, importedKey, importedKey), "NodeExists")

	v.write(v.openSuper("root"), wire.Create, 1, znode.Op{Kind: znode.OpCreate, Path: access.UserRoot + "/u", Flags: znode.CreateParents})
	v.wantImport(v.nextEtcdPart(importedLease), "NoAuth")
}

func TestEtcdImportKeepsRemainingTTL(t *testing.T) {
	v := newEtcdImporter(t, feature.EtcdImport)
	remaining := func() int64 {
		view := v.s.Keyspace(keyspace.Root(""), nil)
		result, _ := view.Read(&kv.Op{Kind: kv.Inspect, Lease: 7})
		return result.Remaining
	}
	v.do(func(b *Batch) { b.Elected(1) }) // it must not restart the TTL of a later import
	v.wantImport(firstEtcdPart, "ok")
	v.wantImport(v.nextEtcdPart(importedLease, importedKey), "ok")
	digest := v.s.Digest()
	v.restoreFromSnapshot()
	if got := remaining(); got != 2 || v.s.Digest() != digest {
		t.Fatalf("after a restart, %d s remain, and the digest has changed from %x to %x", got, digest, v.s.Digest())
	}
	for v.s.Tree().Get(importedKey.Path) != nil {
		if v.s.Sessions().Clock() > 6000 {
			t.Fatal("the key has outlived its lease")
		}
		v.advance(500)
		for _, e := range v.s.Tree().Expired(int64(v.s.Sessions().Clock()), 1) {
			v.do(func(b *Batch) { b.Reap(e) })
		}
	}
	if clock := v.s.Sessions().Clock(); clock <= 3000 {
		t.Errorf("the lease expired after %d ms", clock)
	}
	v.wantImport(v.nextEtcdPart(importedKey), "ok")
	if v.s.Tree().Get(importedKey.Path) != nil {
		t.Error("a key was imported after its lease had expired")
	}

	v.wantImport(v.nextEtcdPart(importedLease), "ok")
	v.do(func(b *Batch) { b.Elected(2) })
	if got := remaining(); got != 3599 {
		t.Errorf("after a later election, %d s remain", got)
	}
}
