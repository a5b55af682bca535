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
		if left := tree.errorRecords.set.Len(); left != wantLeft || (err == nil) != (level == 16) {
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

// addRecords creates n error records or results below path.
func addRecords(t *testing.T, tree *Tree, path string, n int) {
	for i := range n {
		mustApply(t, tree, Txn{Zxid: 1}, Op{
			Kind: OpCreate, Path: fmt.Sprintf("%s/500-%010d", path, i), Data: make([]byte, 1000),
			Mode: ModePersistentTTL, TTLMS: 1000, Flags: CreateContainers,
		})
	}
}

func TestResultsGiveWayBeforeErrorsInAFullCluster(t *testing.T) {
	const item = "/z/items/500-0000000009"
	data := func(n int) Op { return Op{Kind: OpCreate, Path: "/data", Data: make([]byte, n)} }
	result := func(n int) Op {
		return Op{Kind: OpCreate, Path: item, Data: make([]byte, n), Mode: ModePersistentTTL, TTLMS: 1000, Flags: CreateResult}
	}
	for _, c := range []struct {
		level           feature.Level
		op              Op
		code            Code
		errors, results int
	}{
		{16, data(500), 0, 3, 2},
		{16, result(500), CodeUnimplemented, 4, 2},
		{17, data(500), 0, 4, 1},
		{17, data(3500), 0, 3, 0},
		{17, result(500), 0, 4, 2},
		{17, result(3500), CodeNoSpace, 4, 2},
	} {
		tree := NewTree()
		addRecords(t, tree, "/a/.errors", 4)
		addRecords(t, tree, "/z/.results", 2)
		mustApply(t, tree, Txn{Zxid: 1}, Op{Kind: OpCreate, Path: item, Flags: CreateContainers})
		tree = reload(t, tree)
		var code Code
		if _, _, err := tree.Apply(Txn{Zxid: 2, Rules: c.level.Rules(), Full: true}, []Op{c.op}, nil, nil); err != nil {
			code = err.Code
		}
		if errors, results := tree.errorRecords.set.Len(), tree.results.set.Len(); code != c.code || errors != c.errors || results != c.results {
			t.Errorf("level %d, %d bytes for %s: %v, with %d errors and %d results left", c.level, len(c.op.Data), c.op.Path, code, errors, results)
		}
		checkTree(t, tree)
	}
}

func TestOldestResultIsEvictedFirst(t *testing.T) {
	tree, txn := NewTree(), Txn{Rules: feature.Level(17).Rules()}
	byAge := []string{
		"/z/.results/500-0000000002", "/a/.results/900-0000000001", "/z/.results/500-0000000001",
		"/a/b/.results/500-0000000001", "/a/.results/000-0000000002",
	}
	for _, path := range byAge {
		txn.Zxid++
		mustApply(t, tree, txn, Op{Kind: OpCreate, Path: path, Data: make([]byte, 1000), Mode: ModePersistentTTL, TTLMS: 1000, Flags: CreateContainers})
	}
	tree = reload(t, tree)
	txn.Full = true
	for i, path := range byAge {
		txn.Zxid++
		mustApply(t, tree, txn, Op{Kind: OpCreate, Path: fmt.Sprint("/data", i), Data: make([]byte, 500)})
		if left := tree.results.set.Len(); tree.Get(path) != nil || left != len(byAge)-i-1 {
			t.Fatalf("write %d left %d results, and should have evicted only %s", i, left, path)
		}
		checkTree(t, tree)
	}
}
