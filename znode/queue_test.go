package znode

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// TestReadyItemsModel compares the index with a list to which items are appended when they become
// available, through claims, releases, retries, edits, failed transactions and restarts.
func TestReadyItemsModel(t *testing.T) {
	type item struct {
		path     string
		priority int
		child    string // its claim or delay, if any
	}
	for seed := range uint64(30) {
		random, tree := rand.New(rand.NewPCG(seed, 0)), NewTree()
		txn := Txn{Owner: 1}
		apply := func(ops ...Op) {
			txn.Zxid++
			if _, _, err := tree.Apply(txn, append(ops, Op{Kind: OpCheck, Path: "/absent"}), nil, nil); err == nil {
				t.Fatal("the transaction did not fail")
			}
			mustApply(t, tree, txn, ops...)
		}
		create := func(path string) Op { return Op{Kind: OpCreate, Path: path, Flags: CreateParents} }
		apply(create("/q/items/no-item"), create("/q/items-2/items/500-0000000000"), create("/p/items/500-0000000000"))
		var list []*item
		for step := range 200 {
			at := random.IntN(len(list) + 2)
			if at >= len(list) {
				added := &item{priority: 500 + random.IntN(2)}
				added.path = fmt.Sprintf("/q/items/%d-%010d", added.priority, step)
				if at > len(list) {
					added.path = fmt.Sprintf("/q/items/%d-0000000000-delayed-%020d", added.priority, random.Uint64())
					added.child = "/not-due"
				}
				apply(create(added.path + added.child))
				list = append(list, added)
				continue
			}
			switch it, choice := list[at], random.IntN(6); {
			case choice == 0:
				apply(Op{Kind: OpSet, Path: it.path})
				tree = reload(t, tree)
			case it.child == "":
				it.child = "/claim"
				apply(create(it.path + it.child))
			case it.child == "/not-due":
				apply(Op{Kind: OpDelete, Path: it.path + it.child})
				it.child = ""
				list = append(slices.Delete(list, at, at+1), it)
			case choice == 1:
				apply(Op{Kind: OpDeleteTree, Path: it.path})
				list = slices.Delete(list, at, at+1)
			case choice == 2:
				retried := fmt.Sprintf("%s-retry-%010d", layout.WithoutDelay(it.path), step)
				apply(Op{Kind: OpDeleteTree, Path: it.path}, create(retried+"/not-due"))
				it.path, it.child = retried, "/not-due"
			default:
				apply(Op{Kind: OpDelete, Path: it.path + it.child})
				it.child = ""
			}
			var want []string
			for priority := 500; priority <= 501; priority++ {
				for _, it := range list {
					if it.child == "" && it.priority == priority {
						want = append(want, it.path)
					}
				}
			}
			if got := pathsOf(slices.Collect(tree.ReadyItems("/q/items"))); !slices.Equal(got, want) {
				t.Fatalf("seed %d, step %d:\n got %q\nwant %q", seed, step, got, want)
			}
		}
		checkTree(t, tree)
	}
}

func TestReadyItemsWithOtherNamesKeepNameOrder(t *testing.T) {
	tree := NewTree()
	want := []string{"/items/1-0000000009", "/items/500-0000000003", "/items/job-0000000001", "/items/job-0000000002"}
	for i, path := range slices.Backward(want) {
		mustApply(t, tree, Txn{Zxid: Zxid(len(want) - i)}, Op{Kind: OpCreate, Path: path, Flags: CreateParents})
	}
	if got := pathsOf(slices.Collect(tree.ReadyItems("/items"))); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestClaimRecordsNoPlaceBelowItsLevel(t *testing.T) {
	const item = "/items/500-0000000001-retry-0000000001"
	tree := NewTree()
	mustApply(t, tree, Txn{Zxid: 1}, Op{Kind: OpCreate, Path: item + "/not-due", Flags: CreateParents})
	mustApply(t, tree, Txn{Zxid: 2, Rules: (feature.QueuePlaces - 1).Rules()}, Op{Kind: OpDelete, Path: item + "/not-due"}, Op{Kind: OpCreate, Path: item + "/claim"})
	if due := tree.Get(item).Record().DueZxid; due != 0 {
		t.Errorf("recorded %v", due)
	}
}
