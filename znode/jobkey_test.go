package znode

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

func TestNewItemReplacesAKeyOnlyIfBothClocksAgree(t *testing.T) {
	const keepMS = 10_000
	put := func(path string) Op {
		return Op{Kind: OpCreate, Path: path, Flags: CreateContainers | CreateKeyed, Key: &JobKey{KeepMS: keepMS}}
	}
	for name, c := range map[string]struct {
		level           feature.Level
		wallMS, clockMS int64
		replaced        bool
	}{
		"the time has passed":      {17, keepMS, keepMS - 1000, true},
		"a millisecond earlier":    {17, keepMS - 1, keepMS, false},
		"the wall clock has leapt": {17, 10 * keepMS, keepMS - keyAheadMS, false},
		"level 16":                 {16, 10 * keepMS, 10 * keepMS, false},
	} {
		tree := NewTree()
		const first = "/q/items/500-0000000007"
		mustApply(t, tree, Txn{Zxid: 1, Rules: c.level.Rules()}, put(first), Op{Kind: OpDelete, Path: first})
		txn, second := Txn{Zxid: 2, Rules: c.level.Rules(), TimeMS: c.wallMS, ClockMS: c.clockMS}, put("/q/items/500-0000000008")
		if _, _, err := tree.Apply(txn, []Op{second, {Kind: OpCheck, Path: "/absent"}}, nil, nil); err == nil {
			t.Fatal("the transaction did not fail")
		}
		checkTree(t, tree)
		mustApply(t, tree, txn, second)
		checkTree(t, tree)
		if added := tree.Get(second.Path) != nil; added != c.replaced {
			t.Errorf("%s: added is %t", name, added)
		}
	}
}

func TestShortestKeyAdmitsASuccessorWithinTheMillisecond(t *testing.T) {
	tree, txn := NewTree(), Txn{Rules: feature.Level(17).Rules()}
	put := func(path string) bool {
		txn.Zxid++
		mustApply(t, tree, txn, Op{Kind: OpCreate, Path: path, Flags: CreateContainers | CreateKeyed, Key: &JobKey{KeepMS: 1}})
		return tree.Get(path) != nil
	}
	const first, second = "/q/items/500-0000000007", "/q/items/500-0000000008"
	if !put(first) || put(second) {
		t.Fatal("want only the first job while it waits")
	}
	txn.Zxid++
	mustApply(t, tree, txn, Op{Kind: OpCreate, Path: first + "/" + layout.ClaimName})
	if !put(second) {
		t.Error("the successor of a claimed job was dropped")
	}
}
