package admin_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/znode"
)

// A queue of another service goes on in the cluster: its names, versions and fencing tokens are behind the old ones.
func TestImportOfAQueue(t *testing.T) {
	cluster := servertest.Start(t, 3)
	c, ctx := cluster.Client(t), t.Context()
	const items, newest = 3500, 7 << 32
	put := func(i *admin.Import) error {
		top := znode.Record{Path: "/queue", Czxid: 9, Mzxid: 9, Pzxid: newest, Version: 0, Created: 10_000}
		if err := i.Add(ctx, &top); err != nil {
			return err
		}
		for n := range items {
			data := []byte("item")
			if n%1500 == 0 {
				data = []byte(strings.Repeat("x", 1<<20))
			}
			item := znode.Record{Path: fmt.Sprintf("/queue/n-%010d", n), Data: data, Czxid: 10, Mzxid: 12, Pzxid: 10, Version: 4}
			if err := i.Add(ctx, &item); err != nil {
				return err
			}
		}
		return i.Finish(ctx)
	}
	i := admin.NewImport(c, newest)
	for _, wrong := range []znode.Record{
		{Path: "/etcd/keys/big", Data: make([]byte, znode.MaxDataBytes+1)},
		{Path: "/big", Data: make([]byte, znode.MaxDataBytes+1)}, {Path: access.Root}, {Path: "/zookeeper/quota"}, {Path: "/e", Kind: znode.Ephemeral, Owner: 3},
	} {
		if err := i.Add(ctx, &wrong); !errors.Is(err, client.ErrTooLarge) && !errors.Is(err, client.ErrBadArguments) {
			t.Errorf("%s: %v", wrong.Path, err)
		}
	}
	if err := put(i); err != nil {
		t.Fatal(err)
	}
	path, stat, err := c.Create(ctx, "/queue/n-", nil, client.Sequential())
	if err != nil || path != "/queue/n-0000010000" || stat.Czxid <= newest {
		t.Errorf("the next item: %s, czxid %v, %v", path, stat.Czxid, err)
	}
	node, err := c.Get(ctx, "/queue/n-0000000007")
	if err != nil || string(node.Data) != "item" || node.Stat.Czxid != 10 || node.Stat.Version != 4 {
		t.Errorf("%+v, %v", node, err)
	}
	if n, err := c.Descendants(ctx, "/queue"); err != nil || n != items+1 {
		t.Errorf("%d items, %v", n, err)
	}
	if err := put(admin.NewImport(c, newest)); !errors.Is(err, client.ErrNotEmpty) {
		t.Errorf("a second import: %v", err)
	}
	cluster.Agree()
}
