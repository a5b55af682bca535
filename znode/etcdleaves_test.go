package znode

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

func TestEtcdKeysAndLeasesAreLeaves(t *testing.T) {
	const lease = "/etcd/leases/0000000000000007"
	create := func(path string, mode Mode) Op {
		op := Op{Kind: OpCreate, Path: path, Mode: mode, Flags: CreateParents}
		if mode == ModePersistentTTL {
			op.TTLMS = 1000
		}
		return op
	}
	setup := []Op{create(lease, ModePersistentTTL), create("/etcd/keys/k", ModePersistent), create("/tree/child", ModePersistent)}
	for name, test := range map[string]struct {
		op       Op
		rejected bool
	}{
		"key":                  {op: create("/etcd/keys/a", ModePersistent)},
		"leased key":           {op: Op{Kind: OpCreate, Path: "/etcd/keys/a", Mode: ModePersistent, Lease: new(int64(7))}},
		"lease":                {op: create("/etcd/leases/0000000000000008", ModePersistentTTL)},
		"beside the keys":      {op: create("/etcd/other/a/b", ModeEphemeral)},
		"in an inert copy":     {op: create("/old/etcd/keys/a/b", ModeEphemeral)},
		"namespace named etcd": {op: create("/namespaces/etcd/keys/a/b", ModeEphemeral)},
		"copied keyspace":      {op: Op{Kind: OpCopyTree, Path: "/etcd/keys/k", To: "/etcd/keys/a"}},
		"child of a key":       {create("/etcd/keys/k/a", ModePersistent), true},
		"child of a new key":   {create("/etcd/keys/a/b", ModePersistent), true},
		"child of a lease":     {create(lease+"/a", ModePersistent), true},
		"in a namespace":       {create("/namespaces/pay/etcd/keys/a/b", ModePersistent), true},
		"ephemeral key":        {create("/etcd/keys/a", ModeEphemeral), true},
		"sequential key":       {create("/etcd/keys/", ModeEphemeralSequential), true},
		"TTL key":              {create("/etcd/keys/a", ModePersistentTTL), true},
		"counter below a key":  {Op{Kind: OpIncr, Path: "/etcd/keys/k/n", Mode: ModePersistent, Flags: CreateIfAbsent}, true},
		"copied tree":          {Op{Kind: OpCopyTree, Path: "/tree", To: "/etcd/keys/a"}, true},
		"moved below a lease":  {Op{Kind: OpMoveTree, Path: "/tree/child", To: lease + "/a"}, true},
	} {
		for _, level := range []feature.Level{feature.EtcdLeaves - 1, feature.Newest} {
			tree := NewTree()
			if _, _, err := tree.Apply(Txn{Zxid: 1, Rules: level.Rules()}, setup, nil, nil); err != nil {
				t.Fatal(err)
			}
			before := tree.Digest()
			_, _, err := tree.Apply(Txn{Zxid: 2, Owner: 1, Rules: level.Rules()}, []Op{test.op}, nil, nil)
			if rejected := err != nil; rejected != (test.rejected && level == feature.Newest) || rejected && tree.Digest() != before {
				t.Errorf("%s, level %d: got %v", name, level, err)
			}
		}
	}
}
