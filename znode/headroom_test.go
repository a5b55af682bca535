package znode

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
)

// fullTree applies transactions with headroom.
type fullTree struct {
	*Tree
	txn Txn
}

func newFullTree(t *testing.T, ops ...Op) *fullTree {
	f := &fullTree{NewTree(), Txn{Owner: 1, Headroom: true}}
	if err := f.try(ops...); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fullTree) try(ops ...Op) *Error {
	f.txn.Zxid++
	_, _, err := f.Apply(f.txn, ops, nil, nil)
	return err
}

func sized(path string, mode Mode, bytes int) Op {
	op := Op{Kind: OpCreate, Path: path, Mode: mode, Data: make([]byte, bytes), Flags: CreateContainers}
	if mode.Kind() == TTL {
		op.TTLMS = 60_000
	}
	return op
}

// The model knows only the bound: usage stays within the headroom of the limit, or of its own lowest
// value. Producers never keep a consumer out, and a leak ends exactly at the bound.
func TestHeadroomIsBoundedAndKeptForHolds(t *testing.T) {
	const root, holdBytes = "/namespaces/a", 1000
	long := strings.Repeat("x", 600)
	limits := map[string]struct {
		headroom int64
		used     func(*fullTree) int64
		impose   func(f *fullTree, near int64) (limit int64)
	}{
		"nodes": {256, func(f *fullTree) int64 { return f.Quota(root).UsedNodes }, func(f *fullTree, near int64) int64 {
			f.SetQuotas([]access.Quota{{Path: root, Nodes: access.Limit{Hard: near}}})
			return near
		}},
		"bytes": {64 << 10, (*fullTree).DataBytes, func(f *fullTree, near int64) int64 {
			f.SetQuotas([]access.Quota{{Path: root, Bytes: access.Limit{Hard: near * 1000}}})
			return near * 1000
		}},
		"paths": {512 << 10, func(f *fullTree) int64 { return f.Quotas(root)[0].Metadata.Used }, func(f *fullTree, _ int64) int64 {
			f.SetQuotas([]access.Quota{{Path: root, Bytes: access.Limit{Hard: 16 << 20}}})
			for f.try(sized(root+"/"+strings.Repeat(long, 50), ModePersistentSequential, 0)) == nil {
			}
			return 4 << 20
		}},
		"disk": {2 << 20, (*fullTree).Footprint, func(f *fullTree, _ int64) int64 {
			f.txn.Full = true
			return 0
		}},
		"memory": {2 << 20, (*fullTree).Footprint, func(f *fullTree, near int64) int64 {
			f.txn.Capacity = near * 1000
			return f.txn.Capacity
		}},
	}
	for name, l := range limits {
		for seed := range uint64(4) {
			rng := rand.New(rand.NewPCG(seed, 0))
			f := newFullTree(t, slices.Repeat([]Op{sized(root+"/old-", ModePersistentSequential, 1000)}, 400)...)
			fence := Op{Kind: OpCheck, Path: root + "/leader"}
			if err := f.try(sized(fence.Path, ModeEphemeral, 0)); err != nil {
				t.Fatal(err)
			}
			limit := l.impose(f, 1+rng.Int64N(500)) // often far below the usage
			lowest, hold := l.used(f), sized(root+"/"+long, ModeEphemeralSequential, holdBytes)
			check := func() (left int64) {
				lowest = min(lowest, l.used(f))
				left = max(limit, lowest) + l.headroom - l.used(f)
				if left < 0 {
					t.Fatalf("%s, seed %d: %d beyond the headroom", name, seed, -left)
				}
				return left
			}
			for range 2000 {
				path := fmt.Sprint(root, "/", rng.IntN(1500), long)
				mode := []Mode{ModePersistent, ModePersistentTTL, ModeContainer}[rng.IntN(3)]
				create := sized(path, mode, rng.IntN(3)*rng.IntN(3000))
				choices := [][]Op{
					{create}, {create}, {fence, create}, {fence, create, create}, {{Kind: OpIncr, Path: path, Delta: 99}},
					{{Kind: OpDelete, Path: path}}, {fence, {Kind: OpSet, Path: path, Data: create.Data}},
					{{Kind: OpDelete, Path: withSuffix(root+"/old-", rng.Int64N(2000))}},
				}
				f.try(choices[rng.IntN(len(choices))]...)
				check()
				f.txn.Owner = 2
				if err := f.try(hold); err != nil {
					t.Fatalf("%s, seed %d: a consumer gets %.200v", name, seed, err)
				}
				check()
				f.CloseOwner(f.txn, 2, nil)
			}
			// Each acknowledgement leaves a result that is no larger than its claim.
			claim := sized(root+"/"+long+"0123456789", ModeEphemeral, holdBytes)
			release := Op{Kind: OpDelete, Path: claim.Path}
			for refused := false; !refused; check() {
				if err := f.try(claim); err != nil {
					t.Fatalf("%s, seed %d: after acknowledgements, a consumer gets %.200v", name, seed, err)
				}
				refused = f.try(release, sized(root+"/"+long, ModePersistentSequential, holdBytes-int(seed))) != nil
			}
			if err := f.try(release); err != nil {
				t.Fatalf("%s, seed %d: a release gets %.200v", name, seed, err)
			}
			var step int64
			for before := l.used(f); f.try(hold) == nil; before = l.used(f) {
				step = l.used(f) - before
				check()
			}
			// The write that crosses a capacity is charged in full.
			if left := check(); left >= step && (name != "memory" || left > 8<<10) {
				t.Errorf("%s, seed %d: a leak stopped %d short of the bound", name, seed, left)
			}
			f.SetQuotas([]access.Quota{{Path: root}})
			f.txn.Full, f.txn.Capacity = false, 0
			if err := f.try(hold); err != nil || len(f.Overdrafts()) > 0 {
				t.Errorf("%s, seed %d: without the limit: %v, overdrafts %v", name, seed, err, f.Overdrafts())
			}
		}
	}
}

func TestHeadroomOfClusterOutlastsLeakingNamespaces(t *testing.T) {
	f := newFullTree(t, sized(access.NamespaceParent, ModePersistent, 0))
	f.txn.Full = true
	before := f.Footprint()
	for i := range 40 {
		held := 0
		for f.try(sized(fmt.Sprintf("/namespaces/%d/n-", i), ModeEphemeralSequential, 4000)) == nil {
			held++
		}
		if held < 400>>i || f.Footprint()-before > 4<<20 {
			t.Fatalf("namespace %d holds %d nodes, and all take %d bytes", i, held, f.Footprint()-before)
		}
	}
}

func TestHeadroomRanksWrites(t *testing.T) {
	lease := func(id, ttlMS int64) Op {
		op := sized(LeasePath("/keys", id), ModePersistentTTL, 0)
		op.TTLMS = ttlMS
		return op
	}
	key := func(name string) Op { return Op{Kind: OpCreate, Path: "/keys/" + name, Lease: new(int64(0xab))} }
	set := func(path string, bytes int) Op { return Op{Kind: OpSet, Path: path, Data: make([]byte, bytes)} }
	fence, incr := Op{Kind: OpCheck, Path: "/lock/a"}, Op{Kind: OpIncr, Path: "/n", Delta: 1}
	item, hold := sized("/items/i", ModePersistent, 10), sized("/locks/key-1/a", ModeEphemeral, 10)
	for name, c := range map[string]struct {
		want rank
		ops  []Op
	}{
		"item":                 {rankData, []Op{item}},
		"empty item":           {rankData, []Op{sized("/items/i", ModePersistent, 0)}},
		"delayed item":         {rankData, []Op{item, sized("/items/i/not-due", ModePersistentTTL, 0)}},
		"item beside a hold":   {rankData, []Op{hold, item}},
		"pretended release":    {rankData, []Op{hold, item, {Kind: OpDelete, Path: hold.Path}}},
		"large ephemeral node": {rankData, []Op{sized("/e", ModeEphemeral, 4097)}},
		"container with data":  {rankData, []Op{sized("/c", ModeContainer, 1)}},
		"unconditional set":    {rankData, []Op{set("/n", 1)}},
		"large update":         {rankData, []Op{incr, set("/keys", 65)}},
		"large rewrite":        {rankData, []Op{hold, set("/big", 65<<10)}},
		"new step of Once":     {rankData, []Op{sized("/once/locks/key-2/a", ModeEphemeral, 0)}},
		"fenced item":          {rankRecord, []Op{fence, item}},
		"TTL node":             {rankRecord, []Op{sized("/t", ModePersistentTTL, 10)}},
		"leased key":           {rankRecord, []Op{key("event")}},
		"long lease":           {rankRecord, []Op{lease(1, 3600_000)}},
		"new semaphore":        {rankRecord, []Op{sized("/locks", ModePersistent, 1), hold}},
		"acknowledgement":      {rankOutcome, []Op{item, {Kind: OpDelete, Path: fence.Path}}},
		"increment":            {rankOutcome, []Op{incr}},
		"container":            {rankPrelude, []Op{sized("/c", ModeContainer, 0)}},
		"lease":                {rankPrelude, []Op{lease(1, 60_000)}},
		"lock":                 {rankHold, []Op{hold}},
		"downgrade":            {rankHold, []Op{set(fence.Path, 7)}},
		"lock-delay marker":    {rankHold, []Op{fence, sized("/lock/held", ModePersistent, 5)}},
		"etcd lock":            {rankHold, []Op{key("lock.~ab")}},
	} {
		for used := range rankHold + 1 {
			f := newFullTree(t, sized(fence.Path, ModeEphemeral, 0), sized("/n", ModePersistent, 0), sized("/keys", ModePersistent, 0),
				lease(0xab, 1000), sized("/once/results/key-1", ModePersistentTTL, 1), sized("/big", ModePersistent, 65<<10))
			f.txn.Full = true
			f.SetOverdraft(Overdraft{"/", clusterSpace, used.share(2 << 20)})
			if err := f.try(c.ops...); (err == nil) != (used < c.want) || err != nil && err.Code != CodeNoSpace {
				t.Errorf("%s with %d quarters in use: %v", name, used, err)
			}
		}
	}
}
