package visible

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A decision about an evicted transaction must equal the one that a complete history gives.
func TestEventsAgreeWithoutHistory(t *testing.T) {
	var callers []*access.Caller
	for _, mode := range []string{access.NotRequired, access.Required} {
		table := new(access.Table)
		table.Set(access.Root, []byte(mode))
		table.Set(access.RoleRoot+"/reader", []byte("r /a"))
		table.Set(access.UserRoot+"/reader", []byte("role reader"))
		table.Set(access.UserRoot+"/owner", nil)
		for _, user := range []string{"", "reader", "owner"} {
			callers = append(callers, table.StrictCaller(access.Identity{User: user}))
		}
	}
	private := access.List{{Perms: access.All, ID: access.ID{Scheme: access.User, Name: "owner"}}}
	for seed := range uint64(100) {
		random, acls := rand.New(rand.NewPCG(seed, 0)), []access.List{nil, access.Open()}
		public := seed%4 == 0
		if !public {
			acls = append(acls, private)
		}
		tree, complete, empty := state.New().Tree(), watch.NewRing(1<<30, 1), watch.NewRing(0, 1)
		transactions := map[znode.Zxid][]wire.Event{}
		for zxid := znode.Zxid(1); zxid <= 60; zxid++ {
			if events := applyRandom(random, tree, zxid, acls, complete, empty); len(events) > 0 {
				transactions[zxid] = events
			}
			if !public && random.IntN(30) == 0 {
				empty.Reset(zxid)
			}
			for past, events := range transactions {
				for i, caller := range callers {
					want, _ := Events(caller, tree, complete, past, events)
					if n := tree.Get(events[0].Path); len(events) == 1 && n != nil && n.Stat().Mzxid == past {
						want[0] = Node(caller, n) // a read would return the same value
					}
					got, known := Events(caller, tree, empty, past, events)
					if known && !slices.Equal(got, want) || !known && public && i == 0 {
						t.Fatalf("seed %d, caller %d, %v at %v: got %v, %t; want %v", seed, i, events, zxid, got, known, want)
					}
				}
			}
		}
	}
}

// applyRandom tries a random transaction, records it in rings as a server does, and returns its events.
func applyRandom(random *rand.Rand, tree *znode.Tree, zxid znode.Zxid, acls []access.List, rings ...*watch.Ring) (events []wire.Event) {
	var ops []znode.Op
	var replaced []*znode.Node
	for range 1 + random.IntN(3) {
		acl := acls[random.IntN(len(acls))]
		op := []znode.Op{{Kind: znode.OpCreate, ACL: acl}, {Kind: znode.OpSetACL, ACL: acl}, {Kind: znode.OpSet}, {Kind: znode.OpDelete}}[random.IntN(4)]
		op.Path = []string{"/a", "/b"}[random.IntN(2)]
		if n := tree.Get(op.Path); n != nil && op.Kind == znode.OpSetACL {
			replaced = append(replaced, n)
		}
		ops = append(ops, op)
	}
	_, changes, err := tree.Apply(znode.Txn{Zxid: zxid}, ops, nil, nil)
	if err != nil {
		return nil
	}
	for _, ring := range rings {
		ring.AppendACLs(zxid, replaced, 0)
		ring.Append(zxid, changes, 0)
	}
	for _, c := range changes {
		events = append(events, wire.Event{Type: wire.EventType(c.Type), Path: c.Path})
	}
	return events
}
