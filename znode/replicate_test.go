package znode

import (
	"strings"
	"testing"
)

// The way down to a leaf counts against the deletion budget, and must not exhaust it.
func TestReplicateDeletesDeepestTree(t *testing.T) {
	for name, r := range map[string]Replication{
		"deleted":  {Deltas: []Delta{{Op: DeltaDelete, Record: Record{Path: "/a"}}}},
		"unlisted": {From: "/a"},
	} {
		t.Run(name, func(t *testing.T) {
			tree := NewTree()
			deepest := strings.Repeat("/a", MaxDepth)
			mustApply(t, tree, Txn{Zxid: 1}, Op{Kind: OpCreate, Path: deepest, Flags: CreateParents})
			r.Root, r.Pinned = "/", func(path string) bool { return path == "/" }
			done, err := tree.Replicate(Txn{Zxid: 2}, &r)
			if err != nil {
				t.Fatal(err)
			}
			if done.Unfinished != "" || tree.Get("/a") != nil {
				t.Errorf("%d nodes remain, unfinished at %q", tree.Len(), done.Unfinished)
			}
		})
	}
}
