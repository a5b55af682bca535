package state

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var etcdSpace = keyspace.At(keyspace.Root(""))

func randomEtcdOp(rng *rand.Rand, depth int) kv.Op {
	op := kv.Op{Span: kv.Span{Key: string(rune('a' + rng.IntN(5)))}, Lease: rng.Int64N(4), TTL: rng.Int64N(4), Revision: rng.Int64N(2)}
	switch op.Kind = kv.Kind(rng.IntN(14)); {
	case op.Kind > kv.Leases:
		op.Kind, op.Value = kv.Put, []byte{byte(rng.IntN(3))}
	case op.Kind == kv.Txn && depth > 0:
		op.If = []kv.Compare{{Span: op.Span, Field: kv.Field(rng.IntN(7)), Less: true, Number: rng.Int64N(3)}}
		op.Then = []kv.Op{randomEtcdOp(rng, depth-1), randomEtcdOp(rng, depth-1)}
		op.Else = []kv.Op{randomEtcdOp(rng, depth-1)}
	case rng.IntN(3) == 0:
		op.End = "d"
	}
	return op
}

func (r *replica) etcdEntry(op kv.Op) []byte {
	return r.entry(func(b *Batch) { b.Etcd(r.header.Number+1, 1, &access.Identity{}, keyspace.Root(""), op.Append(nil)) })
}

// applyEtcd returns the code of an entry's only command.
func (r *replica) applyEtcd(entry []byte) wire.Code {
	r.s.Begin(entry)
	effects := r.s.Step()
	return effects[len(effects)-1].Code
}

func (r *replica) restoreFromSnapshot() {
	var saved bytes.Buffer
	snapshot := r.s.Snapshot()
	defer snapshot.Close()
	err := snapshot.WriteTo(&saved, new(sync.Mutex), nil)
	if err == nil {
		r.s, err = Restore(&saved)
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

// TestEtcdLeaseModel checks that a key lives exactly as long as the lease of its latest put, and a
// lease at least as long as its TTL, although entries are repeated and snapshots restored.
func TestEtcdLeaseModel(t *testing.T) {
	for seed := range uint64(50) {
		rng, r := rand.New(rand.NewPCG(seed, 0)), newReplicaAt(t, feature.Etcd)
		keys, deadlines := map[string]int64{}, map[int64]session.Clock{}
		end := func(id int64) {
			delete(deadlines, id)
			maps.DeleteFunc(keys, func(_ string, lease int64) bool { return lease == id })
		}
		var entries [][]byte
		for range 300 {
			clock := r.s.Sessions().Clock()
			op := kv.Op{Span: kv.Span{Key: string(rune('a' + rng.IntN(5)))}, Lease: 1 + rng.Int64N(3), TTL: kv.TTLMin}
			op.Kind = []kv.Kind{kv.Put, kv.Put, kv.Put, kv.Grant, kv.Grant, kv.Renew, kv.Renew, kv.Revoke, kv.Delete}[rng.IntN(9)]
			if op.Kind == kv.Put && rng.IntN(4) == 0 {
				op.Lease = 0
			}
			_, live := deadlines[op.Lease]
			entries = append(entries, r.etcdEntry(op))
			ok := r.applyEtcd(entries[len(entries)-1]) == wire.CodeOK
			if want := op.Kind == kv.Renew || op.Kind == kv.Delete || op.Lease == 0 || live != (op.Kind == kv.Grant); ok != want {
				t.Fatalf("seed %d: %+v succeeded: %t", seed, op, ok)
			}
			switch {
			case !ok:
			case op.Kind == kv.Put:
				keys[op.Key] = op.Lease
			case op.Kind == kv.Delete:
				delete(keys, op.Key)
			case op.Kind == kv.Revoke:
				end(op.Lease)
			case op.Kind == kv.Grant, live:
				deadlines[op.Lease] = clock + kv.TTLMin*1000
			}

			if digest := r.s.Digest(); r.applyEtcd(entries[rng.IntN(len(entries))]) != wire.CodeForgotten || r.s.Digest() != digest {
				t.Fatalf("seed %d: a repeated entry had an effect", seed)
			}
			if rng.IntN(40) == 0 {
				r.restoreFromSnapshot()
			}
			r.advance(1 + session.Clock(rng.IntN(600)))
			clock = r.s.Sessions().Clock()
			for _, e := range r.s.Tree().Expired(int64(clock), 10) {
				id := keyspace.LeaseID(e.Path[len(etcdSpace.Leases())+1:])
				if clock <= deadlines[id] {
					t.Fatalf("seed %d: lease %d expires at %d, before %d", seed, id, clock, deadlines[id])
				}
				r.do(func(b *Batch) { b.Reap(e) })
				end(id)
			}

			got := map[string]int64{}
			r.s.Tree().Children(etcdSpace.Keys, "", func(name string, n *znode.Node) bool {
				got[name] = n.Lease()
				return true
			})
			if !maps.Equal(got, keys) || slices.ContainsFunc(slices.Collect(maps.Values(deadlines)), func(d session.Clock) bool { return d+session.MaxStepMS < clock }) {
				t.Fatalf("seed %d: at %d the keys are %v, want %v; deadlines %v", seed, clock, got, keys, deadlines)
			}
		}
	}
}

func TestEtcdNeedsItsLevel(t *testing.T) {
	r := newReplicaAt(t, feature.Etcd-1)
	id := r.open(10_000)
	digest := r.s.Digest()
	r.want(r.apply(r.etcdEntry(kv.Op{Kind: kv.Put, Span: kv.Span{Key: "a"}})))
	if r.s.Digest() != digest {
		t.Error("an etcd command changed the state")
	}
	if r.send(id, wire.Request{Kind: wire.Import, Seq: 1, Import: wire.ImportPart{Zxid: 1000}}); r.s.Zxid() >= 1000 {
		t.Error("an empty import advanced the zxid")
	}
}

func TestOnlyAdministratorSkipsToHugeRevision(t *testing.T) {
	r := newReplicaAt(t, feature.Etcd)
	anonymous, admin := r.open(10_000), r.openSuper("root")
	for i, step := range []struct {
		by             session.ID
		seq            session.Seq
		revision, want znode.Zxid
	}{{anonymous, 1, 1000, 1000}, {anonymous, 2, 5, 1000}, {anonymous, 3, 1 << 50, 1000}, {admin, 1, 1 << 50, 1 << 50}, {admin, 2, 1 << 62, 1 << 50}} {
		if r.send(step.by, wire.Request{Kind: wire.Import, Seq: step.seq, Import: wire.ImportPart{Zxid: step.revision}}); r.s.Zxid() != step.want {
			t.Errorf("step %d: zxid %v, want %v", i, r.s.Zxid(), step.want)
		}
	}
}

func TestRefoundReplacesLeasesAndStartsEpoch(t *testing.T) {
	r := newReplicaAt(t, feature.Etcd)
	namespaces := []string{"", "pay"}
	for _, namespace := range namespaces {
		for _, op := range []kv.Op{{Kind: kv.Grant, Lease: 7, TTL: 60}, {Kind: kv.Put, Span: kv.Span{Key: "a"}, Lease: 7}, {Kind: kv.Put, Span: kv.Span{Key: "b"}}} {
			r.applyEtcd(r.entry(func(b *Batch) {
				b.Etcd(r.header.Number+1, 1, &access.Identity{}, keyspace.Root(namespace), op.Append(nil))
			}))
		}
	}
	before := r.s.Tree().Len()
	if err := r.s.Refound(); err != nil {
		t.Fatal(err)
	}
	for _, namespace := range namespaces {
		if space := keyspace.At(keyspace.Root(namespace)); r.s.Tree().Len() != before || r.s.Tree().Get(space.Lease(7)) != nil ||
			r.s.Tree().Get(space.Lease(r.s.Tree().Get(space.Keys+"/a").Lease())) == nil {
			t.Errorf("%s: %d of %d nodes are left, want all, and a new lease", space.Keys, r.s.Tree().Len(), before)
		}
	}
	r.restoreFromSnapshot()
	r.header.Number = 0 // the new cluster's servers count from the start
	if code := r.applyEtcd(r.etcdEntry(kv.Op{Kind: kv.Grant, Lease: 7, TTL: 60})); code != wire.CodeOK {
		t.Errorf("granting the same ID after the restore: %v", code)
	}
	if v := r.s.Keyspace(keyspace.Root(""), nil); v.Epoch != r.s.Zxid()-1 {
		t.Errorf("epoch %v at zxid %v", v.Epoch, r.s.Zxid())
	}
}

func FuzzEtcdCommand(f *testing.F) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		op := randomEtcdOp(rng, 2)
		f.Add(op.Append(nil))
	}
	f.Fuzz(func(t *testing.T, request []byte) {
		r := newReplicaAt(t, feature.Etcd)
		r.applyEtcd(r.etcdEntry(kv.Op{Kind: kv.Grant, Lease: 1}))
		r.applyEtcd(r.etcdEntry(kv.Op{Kind: kv.Put, Span: kv.Span{Key: "a"}, Lease: 1}))
		before := r.s.Tree().Digest()
		code := r.applyEtcd(r.entry(func(b *Batch) { b.Etcd(r.header.Number+1, 1, &access.Identity{}, keyspace.Root(""), request) }))
		if code != wire.CodeOK && r.s.Tree().Digest() != before {
			t.Errorf("%v changed the tree", code)
		}
		r.restoreFromSnapshot()
	})
}
