package watch

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/znode"
)

const heapTestChanges = 10_000

// retainedBytes returns the heap that only *ring keeps alive, and clears *ring.
func retainedBytes(ring **Ring) int {
	with := liveHeap()
	*ring = nil
	return with - liveHeap()
}

// checkLoadedSize applies the operations that next returns, and compares their history with a loaded
// copy. A server counts any excess as data, and may then reject writes.
func checkLoadedSize(t *testing.T, next func(i int) znode.Op) {
	tree, ring := znode.NewTree(), NewRing(RingBytes, RingAgeMS)
	for i := range heapTestChanges {
		op, zxid := next(i), znode.Zxid(i+1)
		op.Data = fmt.Appendf(nil, "%064d", i)
		before := tree.Get(op.Path)
		_, changes, err := tree.Apply(znode.Txn{Zxid: zxid, Owner: 1}, []znode.Op{op}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		if op.Kind == znode.OpSetACL {
			ring.AppendACLs(zxid, []*znode.Node{before}, 0)
		}
		ring.Append(zxid, changes, 0)
	}
	loaded := reload(t, ring, tree)
	if loaded.Len() != heapTestChanges {
		t.Fatalf("%d of %d changes were loaded", loaded.Len(), heapTestChanges)
	}
	if got, original := retainedBytes(&loaded), retainedBytes(&ring); got > original+original/10 {
		t.Errorf("the loaded history takes %d bytes, and the original %d", got, original)
	}
	runtime.KeepAlive(tree)
}

func TestLoadedHistorySharesUnchangedFields(t *testing.T) {
	testkit.SkipSlow(t)
	acl, err := access.ParseList("world:anyone:cdrwa,x509:CN=orders.example.com:cdrwa,x509:CN=monitor.example.com:r")
	if err != nil {
		t.Fatal(err)
	}
	creates := map[string]znode.Op{
		"plain":     {Kind: znode.OpCreate},
		"protected": {Kind: znode.OpCreate, ACL: acl},
		"ephemeral": {Kind: znode.OpCreate, Mode: znode.ModeEphemeral},
	}
	lastOps := map[string]znode.Op{
		"kept":         {Kind: znode.OpSet},
		"deleted":      {Kind: znode.OpDelete},
		"ACL replaced": {Kind: znode.OpSetACL, ACL: acl[:1]},
	}
	for kind, create := range creates {
		for fate, last := range lastOps {
			for _, nodes := range []int{10, heapTestChanges / 2} {
				t.Run(fmt.Sprintf("%d %s nodes, %s", nodes, kind, fate), func(t *testing.T) {
					checkLoadedSize(t, func(i int) znode.Op {
						op := znode.Op{Kind: znode.OpSet}
						if i < nodes {
							op = create
						} else if i >= heapTestChanges-nodes {
							op = last
						}
						op.Path = fmt.Sprint("/node-", i%nodes)
						return op
					})
				})
			}
		}
	}
}

func TestLoadedHistorySharesChildCounters(t *testing.T) {
	checkLoadedSize(t, func(i int) znode.Op {
		switch {
		case i == 0:
			return znode.Op{Kind: znode.OpCreate, Path: "/parent"}
		case i%2 == 0:
			return znode.Op{Kind: znode.OpSet, Path: "/parent"}
		}
		return znode.Op{Kind: znode.OpCreate, Path: fmt.Sprint("/parent/", i)}
	})
}
