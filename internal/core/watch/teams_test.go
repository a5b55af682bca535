package watch

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestRingEvictionSparesQuietNamespaces(t *testing.T) {
	tree, ring, zxid := znode.NewTree(), NewRing(10_000, 1000), znode.Zxid(0)
	create := func(path string, acl access.List) {
		zxid++
		op := znode.Op{Kind: znode.OpCreate, Path: path, Flags: znode.CreateParents, ACL: acl}
		_, changes, err := tree.Apply(znode.Txn{Zxid: zxid}, []znode.Op{op}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		ring.Append(zxid, changes, 0)
	}
	create("/namespaces/pay/seen", nil)
	var large access.List
	for perms := range access.All {
		large = append(large, access.Entry{Perms: perms, ID: access.ID{Scheme: access.SASL, Name: strings.Repeat("x", 1000)}})
	}
	create("/namespaces/ads/large", large)
	create("/namespaces/pay/missed", nil)
	if ring.Len() != 1 {
		t.Fatalf("the ring holds %d changes after an ACL larger than itself", ring.Len())
	}
	check := func(path string, since znode.Zxid, want wire.EventType) {
		t.Helper()
		table := NewTable[int]()
		replay, err := table.Begin(1, []wire.WatchSpec{{ID: 1, Path: path, Mode: wire.Recursive, Since: since}})
		if err != nil {
			t.Fatal(err)
		}
		var got []wire.EventType
		table.Step(replay, ring, zxid, 1<<20, func(_ int, n Notification) { got = append(got, n.Event.Type) })
		if _, ok := ring.Past(tree, path, since, zxid); len(got) != 1 || got[0] != want || ok == (want == wire.EventGap) {
			t.Errorf("%s since %v: events %v, want %v; listable: %v", path, since, got, want, ok)
		}
	}
	check("/namespaces/pay", 1, wire.EventCreated)
	check("/namespaces/pay", 0, wire.EventGap)
	check("/namespaces/ads", 1, wire.EventGap)
	check("/namespaces", 1, wire.EventGap)
	ring.Reset(zxid)
	check("/namespaces/pay", 1, wire.EventGap)
}
