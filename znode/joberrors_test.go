package znode

import (
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

func TestErrorRecordsGiveWayInAFullCluster(t *testing.T) {
	for level, wantLeft := range map[feature.Level]int{15: 4, 16: 3} {
		tree, txn := NewTree(), Txn{Rules: level.Rules()}
		for i := range 4 {
			txn.Zxid++
			mustApply(t, tree, txn, Op{
				Kind: OpCreate, Path: fmt.Sprintf("/q/.errors/500-%010d", i), Data: make([]byte, 1000),
				Mode: ModePersistentTTL, TTLMS: 1000, Flags: CreateContainers,
			})
		}
		tree = reload(t, tree)
		txn.Zxid++
		txn.Full = true
		if _, _, err := tree.Apply(txn, []Op{{Kind: OpCreate, Path: "/large", Data: make([]byte, 10_000)}}, nil, nil); err == nil {
			t.Errorf("level %d: a write that cannot fit was applied", level)
		}
		_, _, err := tree.Apply(txn, []Op{{Kind: OpCreate, Path: "/small", Data: make([]byte, 500)}}, nil, nil)
		if left := tree.errorRecords.paths.Len(); left != wantLeft || (err == nil) != (level == 16) {
			t.Errorf("level %d: %d records are left, want %d: %v", level, left, wantLeft, err)
		}
		checkTree(t, tree)
	}
}

func TestCancelDeletesAKeyAfterARestart(t *testing.T) {
	tree := NewTree()
	const item = "/q/items/500-0000000007"
	mustApply(t, tree, Txn{Zxid: 1}, Op{Kind: OpCreate, Path: item, Flags: CreateContainers | CreateKeyed, Key: &JobKey{KeepMS: 1000}})
	tree = reload(t, tree)
	cancel := Op{Kind: OpDeleteTree, Path: item}
	if _, _, err := tree.Apply(Txn{Zxid: 2}, []Op{cancel, {Kind: OpCheck, Path: "/absent"}}, nil, nil); err == nil {
		t.Fatal("the transaction did not fail")
	}
	checkTree(t, tree)
	mustApply(t, tree, Txn{Zxid: 3}, cancel)
	if left := tree.Get("/q/" + JobKeysName).children(); left != 0 {
		t.Errorf("%d keys are left", left)
	}
}
