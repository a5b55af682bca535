package state

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func (r *replica) etcdHeader() znode.Zxid {
	v := r.s.Keyspace(keyspace.Root(""), nil)
	return v.Header()
}

// TestHeaderModel raises the level amid random writes and snapshots. The header never decreases, a
// write reports it, and at the new level it moves exactly with the keys.
func TestHeaderModel(t *testing.T) {
	for seed := range uint64(50) {
		rng, r := rand.New(rand.NewPCG(seed, 0)), newReplicaAt(t, feature.Breaks)
		raiseAt := rng.IntN(40)
		for i := range 200 {
			before := r.etcdHeader()
			if i == raiseAt {
				r.do(func(b *Batch) { b.Raise(feature.Breaks, feature.Heads, goldenCluster) })
			} else if rng.IntN(20) == 0 {
				r.restoreFromSnapshot()
			}
			want := r.etcdHeader()
			if want < before || want > before && i != raiseAt {
				t.Fatalf("seed %d: the header moves from %v to %v without a write", seed, before, want)
			}
			r.s.Begin(r.etcdEntry(randomEtcdOp(rng, 2)))
			effects := r.s.Step()
			if i < raiseAt || slices.ContainsFunc(effects[0].Changes, func(c znode.Change) bool { return nodepath.Parent(c.Path) == etcdSpace.Keys }) {
				want = max(r.s.Zxid(), kv.FirstRevision)
			}
			result := effects[len(effects)-1].Etcd
			if got := r.etcdHeader(); got != want || result != nil && result.Revision != want {
				t.Fatalf("seed %d, write %d: the header is %v and the result %+v, want %v", seed, i, got, result, want)
			}
		}
	}
}

func TestElectionRestartsLeaseSinceItsLevel(t *testing.T) {
	for level, want := range map[Level]int{feature.Breaks: 12, feature.Heads: 18} {
		r := newReplicaAt(t, level)
		r.applyEtcd(r.etcdEntry(kv.Op{Kind: kv.Grant, Lease: 1, TTL: 10}))
		seconds := 0
		for n := r.s.Tree().Get(etcdSpace.Lease(1)); n != nil; n = r.s.Tree().Get(n.Path()) {
			r.advance(1000)
			seconds++
			if seconds == 6 || seconds == 9 { // the second is a duplicate
				r.do(func(b *Batch) { b.Elected(2) })
				r.restoreFromSnapshot()
			}
			r.do(func(b *Batch) { b.Reap(n.Expiry()) })
		}
		if seconds != want {
			t.Errorf("level %d: the lease lasts %d s, want %d", level, seconds, want)
		}
	}
}

func TestLongPathsNeedTheirLevel(t *testing.T) {
	for level, limit := range map[Level]int{feature.Breaks: znode.MaxPathBytes, feature.LongPaths: znode.MaxLongPathBytes} {
		r := newReplicaAt(t, level)
		id := r.open(10_000)
		fits, tooLong := "/"+strings.Repeat("a", limit-1), "/"+strings.Repeat("b", limit)
		r.write(id, wire.Create, 1, create(fits, znode.ModePersistent))
		r.write(id, wire.Create, 2, create(tooLong, znode.ModePersistent))
		r.send(id, wire.Request{Kind: wire.Txn, Seq: 3, If: []znode.Op{{Kind: znode.OpCheck, Path: tooLong}}, Else: []znode.Op{create("/else", znode.ModePersistent)}})
		r.restoreFromSnapshot()
		if tree := r.s.Tree(); tree.Get(fits) == nil || tree.Get(tooLong) != nil || tree.Get("/else") != nil || tree.Footprint() < int64(limit) {
			t.Errorf("level %d: the limit is not %d bytes, or the path is not charged", level, limit)
		}
	}
}
