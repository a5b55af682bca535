package state

import (
	"runtime"
	"strconv"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func putKeys(first, n int) kv.Op {
	txn := kv.Op{Kind: kv.Txn}
	for i := range n {
		txn.Then = append(txn.Then, kv.Op{Kind: kv.Put, Span: kv.Span{Key: strconv.Itoa(first + i)}})
	}
	return txn
}

func TestEtcdLimitsRiseAtLevel11(t *testing.T) {
	for name, op := range map[string]kv.Op{
		"value":      {Kind: kv.Put, Span: kv.Span{Key: "k"}, Value: make([]byte, nodepath.EtcdValueBytesMax)},
		"operations": putKeys(0, kv.OpsMax+1),
	} {
		for _, level := range []Level{feature.Etcd, feature.Breaks} {
			r := newReplicaAt(t, level)
			if code := r.applyEtcd(r.etcdEntry(op)); (code == wire.CodeOK) != (level == feature.Breaks) {
				t.Errorf("%s at level %d: %v", name, level, code)
			}
			r.restoreFromSnapshot()
		}
	}
}

func TestEtcdRangeDeleteIsLimitedByFreeMemory(t *testing.T) {
	testkit.SkipSlow(t)
	const keys = 2*znode.MaxTreeNodes + 1000
	r := newReplicaAt(t, feature.Breaks)
	for first := 0; first < keys; first += 1000 {
		r.applyEtcd(r.etcdEntry(putKeys(first, 1000)))
	}
	all := kv.Op{Kind: kv.Delete, Span: kv.Span{Key: "0", End: kv.Unbounded}}
	for _, c := range []struct {
		free, left int64
		code       wire.Code
	}{{0, keys, wire.CodeTooMany}, {40 << 20, keys, wire.CodeTooMany}, {60 << 20, 0, wire.CodeOK}} {
		code := r.applyEtcd(r.entry(func(b *Batch) {
			b.SetCapacity(r.s.Footprint() + c.free)
			b.Etcd(r.header.Number+1, 1, &access.Identity{}, keyspace.Root(""), all.Append(nil))
		}))
		if left, _ := r.s.Tree().Descendants(etcdSpace.Keys); code != c.code || left != c.left {
			t.Errorf("with %d bytes free: %v and %d keys, want %v and %d", c.free, code, left, c.code, c.left)
		}
	}
}

// The garbage counts too, because the collector cannot keep up with a delete.
func TestEtcdRangeDeleteAllocatesWithinItsAllowance(t *testing.T) {
	const keys = znode.MaxTreeNodes
	r := newReplicaAt(t, feature.Etcd) // without the record of deletions, whose size is fixed
	for first := 0; first < keys; first += 100 {
		r.applyEtcd(r.etcdEntry(putKeys(first, 100)))
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	code := r.applyEtcd(r.etcdEntry(kv.Op{Kind: kv.Delete, Span: kv.Span{Key: "0", End: kv.Unbounded}}))
	runtime.ReadMemStats(&after)
	if bytes := (after.TotalAlloc - before.TotalAlloc) / keys; code != wire.CodeOK || bytes > deleteBytes {
		t.Errorf("%v after allocating %d bytes per key, want OK and at most %d", code, bytes, deleteBytes)
	}
}

func TestEtcdRangeDeleteIsRecordedInBulkSinceItsLevel(t *testing.T) {
	const keys = 3000
	for _, level := range []Level{feature.Breaks, feature.BulkDeletes} {
		r := newReplicaAt(t, level)
		for first := 0; first < keys; first += 1000 {
			r.applyEtcd(r.etcdEntry(putKeys(first, 1000)))
		}
		r.s.Begin(r.etcdEntry(kv.Op{Kind: kv.Delete, Span: kv.Span{Key: "0", End: kv.Unbounded}}))
		second := r.s.Step()[0].Changes[1]
		merged, shared := len(r.s.Deletions().Entries()) < keys, second.OldParent == second.NewParent
		if want := level == feature.BulkDeletes; merged != want || shared != want {
			t.Errorf("level %d: merged entries = %t, shared parents = %t", level, merged, shared)
		}
	}
}

func TestEtcdDeleteCountsKeysThatItDoesNotList(t *testing.T) {
	for list, want := range map[bool]int{true: 10, false: 0} {
		r := newReplicaAt(t, LevelNewest)
		r.applyEtcd(r.etcdEntry(putKeys(0, 10)))
		r.s.ListEtcdKeys(list)
		r.s.Begin(r.etcdEntry(kv.Op{Kind: kv.Txn, Then: []kv.Op{
			{Kind: kv.Delete, Span: kv.Span{Key: "0", End: kv.Unbounded}},
			{Kind: kv.Put, Span: kv.Span{Key: "absent"}, KeepValue: true},
		}}))
		if e := r.s.Step()[0]; e.Failed == nil || e.Number != 10 || len(r.s.LastWrite().Ops) != want {
			t.Errorf("list = %t: %v after %d operations, of which %d are listed", list, e.Failed, e.Number, len(r.s.LastWrite().Ops))
		}
	}
}
