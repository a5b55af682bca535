package znode

import (
	"fmt"
	"runtime"
	"testing"
	"weak"
)

func TestDeletedNodesAreNotPinnedByTheirSiblings(t *testing.T) {
	const nodes, size = 1000, 32 << 10
	for _, kind := range []Op{{Mode: ModePersistent}, {Mode: ModeEphemeral}, {Mode: ModePersistentTTL, TTLMS: 1}} {
		tree := NewTree()
		apply := func(op Op) {
			if _, _, err := tree.Apply(Txn{Zxid: 1, Owner: 1}, []Op{op}, nil, nil); err != nil {
				t.Fatal(err)
			}
		}
		path := func(i int) string { return fmt.Sprintf("/%04d", i) }
		for i := range nodes {
			apply(Op{Kind: OpCreate, Path: path(i), Mode: kind.Mode, TTLMS: kind.TTLMS})
		}
		var deleted []weak.Pointer[Node]
		for i := range nodes {
			if i/32%3 == 0 { // every third leaf of the B-tree stays as it is
				continue
			}
			apply(Op{Kind: OpCreate, Path: path(i) + "+", Mode: kind.Mode, TTLMS: kind.TTLMS})
			apply(Op{Kind: OpSet, Path: path(i), Data: make([]byte, size)})
			deleted = append(deleted, weak.Make(tree.Get(path(i))))
			apply(Op{Kind: OpDelete, Path: path(i)})
		}
		runtime.GC()
		var bytes int64
		for _, n := range deleted {
			if n.Value() != nil {
				bytes += size
			}
		}
		if bytes > 2*tree.Len()*pinnedBytesMax {
			t.Errorf("%v: %d nodes keep %d bytes of deleted ones alive", kind.Mode, tree.Len(), bytes)
		}
	}
}
