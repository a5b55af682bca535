package znode

import (
	"cmp"
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

func TestLibraryContenderThatWouldShareLockIsRejected(t *testing.T) {
	queued := func(prefixes ...string) (ops []Op) {
		for _, prefix := range prefixes {
			ops = append(ops, Op{Kind: OpCreate, Path: "/l/" + prefix, Mode: ModeEphemeralSequential, Flags: CreateContainers})
		}
		return ops
	}
	const kazoo, kazooReader, curator, curatorWriter = "1f__lock__", "1f__rlock__", "_c_1-lock-", "_c_1-__WRIT__"
	for name, test := range map[string]struct {
		zooKeeper, native []Op // already queued
		joins             string
		rejected          bool
	}{
		"holder":                   {native: queued("lock-"), joins: kazoo, rejected: true},
		"waiter behind kazoo":      {zooKeeper: queued(kazoo), native: queued("lock-"), joins: kazoo, rejected: true},
		"compatible holder":        {native: queued("lock-", "coxswain__lock__"), joins: kazoo},
		"one of two is compatible": {native: queued("lock-", "coxswain__lock__", "lock-"), joins: kazoo, rejected: true},
		"another library's alias":  {native: queued("lock-", "coxswain__lock__"), joins: curatorWriter, rejected: true},
		"Curator sees locks":       {native: queued("lock-"), joins: curator},
		"Curator and a candidate":  {native: queued("candidate-"), joins: curator, rejected: true},
		"two readers":              {native: queued("read-"), joins: kazooReader},
		"reader and writer":        {native: queued("read-"), joins: kazoo, rejected: true},
		"two libraries":            {zooKeeper: queued(curator), joins: kazoo},
		"handwritten recipe":       {zooKeeper: queued("lock-"), joins: kazoo},
		"holder with a delay":      {native: append(queued("lock-"), Op{Kind: OpCreate, Path: "/l/held", Data: []byte("7")}), joins: curator, rejected: true},
		"handwritten and a delay":  {native: append(queued("lock-"), Op{Kind: OpCreate, Path: "/l/held", Data: []byte("7")}), joins: "lock-", rejected: true},
		"unrelated child":          {zooKeeper: []Op{{Kind: OpCreate, Path: "/l/held", Data: []byte("yes"), Flags: CreateParents}}, joins: kazoo},
		"running delay": {
			native: []Op{{Kind: OpCreate, Path: "/l/delay", Mode: ModePersistentTTL, TTLMS: 1000, Flags: CreateContainers}}, joins: curator, rejected: true,
		},
	} {
		for _, level := range []feature.Level{feature.LockMixes - 1, feature.Newest} {
			tree := NewTree()
			var err *Error
			for i, ops := range [][]Op{test.zooKeeper, test.native, queued(test.joins)} {
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				_, _, err = tree.Apply(Txn{Zxid: Zxid(i + 1), Owner: 1, ZooKeeper: i != 1, Rules: level.Rules()}, ops, nil, nil)
			}
			if rejected := err != nil; rejected != (test.rejected && level == feature.Newest) || rejected && err.Reason != ReasonLockMix {
				t.Errorf("%s, level %d: got %v", name, level, err)
			}
		}
	}
}

func TestLockDelayIsRejectedWhileZooKeeperClientWaits(t *testing.T) {
	for _, test := range []struct {
		waiter    string
		zooKeeper bool
	}{{"1f__lock__", true}, {"_c_1-lock-", true}, {"lock-", true}, {"lock-", false}} {
		tree := NewTree()
		apply := func(zxid Zxid, zooKeeper bool, op Op) *Error {
			op.Kind, op.Flags = OpCreate, CreateParents
			_, _, err := tree.Apply(Txn{Zxid: zxid, Owner: 1, ZooKeeper: zooKeeper}, []Op{op}, nil, nil)
			return err
		}
		holder, alias := Op{Path: "/l/lock-", Mode: ModeEphemeralSequential}, Op{Path: "/l/coxswain__lock__", Mode: ModeEphemeralSequential}
		if err := cmp.Or(apply(1, false, holder), apply(2, false, alias), apply(3, test.zooKeeper, Op{Path: "/l/" + test.waiter, Mode: ModeEphemeralSequential})); err != nil {
			t.Fatal(err)
		}
		if err := apply(4, false, Op{Path: "/l/held", Data: []byte("1")}); (err != nil) != test.zooKeeper {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}

func TestKazooLockKeepsItsContainer(t *testing.T) {
	tree := NewTree()
	join := Op{Kind: OpCreate, Path: "/l/1f__lock__0000000000", Mode: ModeEphemeral}
	ops := []Op{{Kind: OpCreate, Path: "/l", Mode: ModeContainer}, join, {Kind: OpDelete, Path: join.Path}}
	if _, _, err := tree.Apply(Txn{Zxid: 1, Owner: 1, ZooKeeper: true}, ops, nil, nil); err != nil {
		t.Fatal(err)
	}
	if _, reaped := tree.Reap(Txn{Zxid: 2}, tree.Get("/l").Expiry(), nil); reaped {
		t.Error("the container was deleted")
	}
}
