package znode

import (
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

func TestSessionDeletesItsOwnNodeWithoutPermission(t *testing.T) {
	const owner, path = 7, "/lock/contender"
	for name, test := range map[string]struct {
		txn     Txn
		kind    OpKind
		allowed bool
	}{
		"owner":           {Txn{Owner: owner}, OpDelete, true},
		"another session": {Txn{Owner: owner + 1}, OpDelete, false},
		"another write":   {Txn{Owner: owner}, OpSet, false},
		"ZooKeeper":       {Txn{Owner: owner, ZooKeeper: true}, OpDelete, false},
		"earlier level":   {Txn{Owner: owner, Rules: (feature.OwnDeletes - 1).Rules()}, OpDelete, false},
	} {
		tree := NewTree()
		create := Op{Kind: OpCreate, Path: path, Mode: ModeEphemeral, Flags: CreateParents, ACL: access.List{{Perms: access.Admin, ID: access.Anyone}}}
		if _, _, err := tree.Apply(Txn{Zxid: 1, Owner: owner}, []Op{create}, nil, nil); err != nil {
			t.Fatal(err)
		}
		test.txn.Zxid, test.txn.Caller = 2, new(access.Table).StrictCaller(access.Identity{})
		_, _, err := tree.Apply(test.txn, []Op{{Kind: test.kind, Path: path, Guard: Guard{}.AndCzxid(1)}}, nil, nil)
		if allowed := err == nil; allowed != test.allowed || !allowed && err.Code != CodeNoAuth {
			t.Errorf("%s: got %v, want allowed: %t", name, err, test.allowed)
		}
	}
}
