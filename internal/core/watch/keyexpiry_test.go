package watch

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/coxswain-io/coxswain/znode"
)

// Two rings get the same changes, and only one has an age limit. It must hold the key changes that
// the other holds, except for those that are too old.
func TestKeyAgeIsOnlyFurtherBound(t *testing.T) {
	const ageMS, stepMS = 100_000, 100_000 / expirySteps
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		tree, ageless, aging := znode.NewTree(), NewRing(40_000, ageMS), NewRing(40_000, ageMS)
		ageless.RetainKeys()
		aging.RetainKeys()
		aging.ExpireKeys()
		var nowMS int64
		var keyTimes []timeMark
		for zxid := znode.Zxid(1); zxid < 2000; zxid++ {
			nowMS += rng.Int64N(50 << (seed % 8))
			op := znode.Op{Kind: znode.OpSet, Path: "/etcd/leases/1"}
			if rng.IntN(20) == 0 {
				op.Path = "/etcd/keys/k"
				keyTimes = append(keyTimes, timeMark{zxid, nowMS})
			}
			if tree.Get(op.Path) == nil {
				op.Kind, op.Flags = znode.OpCreate, znode.CreateParents
			}
			_, changes, err := tree.Apply(znode.Txn{Zxid: zxid}, []znode.Op{op}, nil, nil)
			check(t, "Apply", err == nil, true)
			ageless.Append(zxid, changes, nowMS)
			aging.Append(zxid, changes, nowMS)
			for _, c := range keyTimes {
				held, age := c.zxid > aging.KeysFloor("/etcd/keys"), nowMS-c.atMS
				if held && age > ageMS+stepMS || !held && age <= ageMS && c.zxid > ageless.KeysFloor("/etcd/keys") {
					t.Fatalf("seed %d: at %v, change %v is %d ms old, and held is %t", seed, zxid, c.zxid, age, held)
				}
			}
		}
	}
}

func TestLoadedArchiveExpires(t *testing.T) {
	h := keyHistory{T: t, tree: znode.NewTree(), ring: retainingRing(RingBytes)}
	h.ring.ExpireKeys()
	h.set(h.createKey("", 1)+"/k0", 10)
	saver, loader := h.ring.Save(h.zxid, 0), NewLoader(h.tree, h.zxid, RingBytes, 0)
	saver.count = 0
	saver.IncludeKeys()
	loader.IncludeKeys()
	values, _ := saver.Append(nil, math.MaxInt)
	_, err := loader.Add(values)
	check(t, "Add", err, nil)
	h.ring.Load(loader)
	h.ring.Trim(RingAgeMS)
	check(t, "archived at the age limit", h.ring.ArchivedBytes() > 0, true)
	h.ring.Trim(RingAgeMS + 1)
	check(t, "archived beyond it", h.ring.ArchivedBytes(), 0)
}
