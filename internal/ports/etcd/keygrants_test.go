package etcd

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
)

// keyGrantCluster requires logins, and has an etcd keyspace at root.
type keyGrantCluster struct {
	*cluster
	t     *testing.T
	root  string
	admin *client.Client
}

const keyGrantPassword = "the only password"

// testKeyGrants runs test once on the shared keyspace and once in a namespace.
func testKeyGrants(t *testing.T, servers int, test func(*testing.T, *keyGrantCluster)) {
	for _, namespace := range []string{"", "team"} {
		t.Run("namespace="+namespace, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				super := filepath.Join(t.TempDir(), "super")
				must(0, os.WriteFile(super, []byte("root:"+keyGrantPassword), 0o600))
				c := &keyGrantCluster{cluster: start(t, servers, func(c *server.Config) { c.SuperUserFile = super }), t: t, root: keyspace.Root(namespace)}
				c.admin = c.native("root")
				must(0, admin.NamespacesOf(c.admin).Create(c.ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "team"}}))
				must(0, admin.Require(c.ctx, c.admin, true))
				test(t, c)
			})
		})
	}
}

func (c *keyGrantCluster) native(user string) *client.Client {
	return c.Client(c.t, func(c *client.Config) { c.User, c.Password = user, client.NewSecret(keyGrantPassword) })
}

// user creates a user whose role has the given lines, in which %[1]s is the keyspace's root.
func (c *keyGrantCluster) user(name, lines string) *clientv3.Client {
	must(0, admin.RolesOf(c.admin).Put(c.ctx, name, must(access.ParseRole(name, fmt.Sprintf(lines, c.root)))...))
	must(0, admin.UsersOf(c.admin).Put(c.ctx, name, name))
	must(0, admin.UsersOf(c.admin).SetPassword(c.ctx, name, client.NewSecret(keyGrantPassword)))
	return must(c.login(name, keyGrantPassword, 0))
}

func TestKeyGrantsConfineRequests(t *testing.T) {
	testKeyGrants(t, 1, func(t *testing.T, c *keyGrantCluster) {
		app := c.user("app", "cdrw %[1]s prefix=a.\ncdrw %[1]s key=one\nr %[1]s prefix=r\nr %[1]s prefix=s")
		other, ctx := c.user("other", "cdrw %[1]s prefix="), c.ctx
		must(app.Put(ctx, "a.first", "")) // also creates the keyspace
		for _, key := range []string{"a/secret", "r1", "one!"} {
			must(other.Put(ctx, key, "theirs"))
		}
		all, absent := clientv3.WithPrefix(), clientv3.Compare(clientv3.Version("a/secret"), "=", 0)
		for name, test := range map[string]struct {
			op      clientv3.Op
			allowed bool
		}{
			"put":                    {clientv3.OpPut("a.x", ""), true},
			"put the single key":     {clientv3.OpPut("one", ""), true},
			"get the prefix":         {clientv3.OpGet("a.", all), true},
			"get adjacent prefixes":  {clientv3.OpGet("r", clientv3.WithRange("t")), true},
			"delete the prefix":      {clientv3.OpDelete("a.", all), true},
			"delete the single key":  {clientv3.OpDelete("one"), true},
			"get another key":        {clientv3.OpGet("a/secret"), false},
			"get an absent key":      {clientv3.OpGet("b"), false},
			"get a wider prefix":     {clientv3.OpGet("a", all), false},
			"count from a key":       {clientv3.OpGet("s", clientv3.WithFromKey(), clientv3.WithCountOnly()), false},
			"get the key as prefix":  {clientv3.OpGet("one", all), false},
			"get an old revision":    {clientv3.OpGet("a", all, clientv3.WithRev(1)), false},
			"create another key":     {clientv3.OpPut("a/new", ""), false},
			"create a read-only key": {clientv3.OpPut("r2", ""), false},
			"set a read-only key":    {clientv3.OpPut("r1", ""), false},
			"delete a read-only key": {clientv3.OpDelete("r1"), false},
			"delete a wider prefix":  {clientv3.OpDelete("a", all), false},
			"compare another key":    {clientv3.OpTxn([]clientv3.Cmp{absent}, nil, nil), false},
			"write both":             {clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut("a.y", ""), clientv3.OpDelete("a/secret")}, nil), false},
		} {
			if _, err := app.Do(ctx, test.op); test.allowed && err != nil || !test.allowed && err != rpctypes.ErrPermissionDenied {
				t.Errorf("%s: got %v", name, err)
			}
		}
		c.wantError(errorOf(app.Compact(ctx, 1)), rpctypes.ErrPermissionDenied)

		if _, r := watch(ctx, app, "a"); !r.Canceled {
			t.Errorf("a watch on a wider prefix got %+v", r)
		}
		events, _ := watch(ctx, app, "a.")
		must(other.Txn(ctx).Then(clientv3.OpPut("a/secret", "new"), clientv3.OpPut("a.z", "")).Commit())
		if r := must(events.Recv()); len(r.Events) != 1 || string(r.Events[0].Kv.Key) != "a.z" {
			t.Errorf("a watch on the prefix got %+v", r)
		}
		must(0, admin.RolesOf(c.admin).Put(ctx, "app", access.Grant{Perms: access.Read, Pattern: c.root, Key: "one"}))
		must(other.Put(ctx, "a.z", ""))
		if r := must(events.Recv()); !r.Canceled || len(r.Events) > 0 {
			t.Errorf("after losing its grant, the watch got %+v", r)
		}
	})
}

func TestKeyGrantsConfineLeasesAndLocks(t *testing.T) {
	testKeyGrants(t, 1, func(t *testing.T, c *keyGrantCluster) {
		app, other := c.user("app", "cdrw %[1]s prefix=a/\ncdrw %[1]s prefix=c/"), c.user("other", "cdrw %[1]s prefix=b/")
		reader, everyone, ctx := c.user("reader", "r %[1]s prefix="), c.user("all", "cdrw %[1]s prefix="), c.ctx
		ours, theirs := must(app.Grant(ctx, 60)).ID, must(other.Grant(ctx, 60)).ID
		must(other.Put(ctx, "b/1", "", clientv3.WithLease(theirs)))
		for _, key := range []string{"a/1", "c/1", "c/2"} {
			must(app.Put(ctx, key, "", clientv3.WithLease(ours)))
		}
		must(app.KeepAliveOnce(ctx, ours))
		if got := must(app.Leases(ctx)).Leases; len(got) != 1 || got[0].ID != ours {
			t.Errorf("app sees the leases %v", got)
		}
		if got := must(reader.TimeToLive(ctx, ours, clientv3.WithAttachedKeys())).Keys; len(got) != 3 {
			t.Errorf("the lease has the keys %q", got)
		}
		must(everyone.Put(ctx, "b/2", "", clientv3.WithLease(ours))) // between app's first and last key
		for name, err := range map[string]error{
			"revoke":                errorOf(app.Revoke(ctx, theirs)),
			"renew":                 errorOf(app.KeepAliveOnce(ctx, theirs)),
			"attach":                errorOf(app.Put(ctx, "a/2", "", clientv3.WithLease(theirs))),
			"list its keys":         errorOf(app.TimeToLive(ctx, theirs, clientv3.WithAttachedKeys())),
			"revoke a shared lease": errorOf(app.Revoke(ctx, ours)),
			"revoke as a reader":    errorOf(reader.Revoke(ctx, ours)),
		} {
			if err != rpctypes.ErrPermissionDenied {
				t.Errorf("%s: got %v", name, err)
			}
		}
		must(other.Delete(ctx, "b/2"))
		must(app.Revoke(ctx, ours))
		if left := must(reader.Get(ctx, "", clientv3.WithPrefix())).Kvs; len(left) != 1 {
			t.Errorf("left: %v", left)
		}

		first, second := must(concurrency.NewSession(app)), must(concurrency.NewSession(app))
		defer second.Close()
		must(0, concurrency.NewMutex(first, "a/lock").Lock(ctx))
		c.wantError(concurrency.NewMutex(second, "a/lock").TryLock(ctx), concurrency.ErrLocked)
		c.wantError(concurrency.NewMutex(second, "b/lock").Lock(ctx), rpctypes.ErrPermissionDenied)
		must(0, first.Close())
		must(0, concurrency.NewMutex(second, "a/lock").Lock(ctx))
		token := must(app.Authenticate(ctx, "app", keyGrantPassword)).Token
		c.wantJSON("/v3/lock/lock", `{"name":"YS8="}`, "200 OK", "Authorization", token)            // a/
		c.wantJSON("/v3/lock/lock", `{"name":"Yi8="}`, "permission denied", "Authorization", token) // b/
	})
}

func TestReaderHoldsALeaseWithoutKeys(t *testing.T) {
	testKeyGrants(t, 1, func(t *testing.T, c *keyGrantCluster) {
		writer := c.user("writer", "cdrw %[1]s prefix=")
		for name, role := range map[string]string{"by-prefix": "r %[1]s prefix=a/", "by-path": "r %[1]s"} {
			reader := c.user(name, role)
			if name == "by-path" && c.root != keyspace.Root("") {
				must(0, admin.UsersOf(c.admin).Put(c.ctx, name, "team.read"))
			}
			session := must(concurrency.NewSession(reader))
			must(reader.KeepAliveOnce(c.ctx, session.Lease()))
			c.wantError(errorOf(reader.Put(c.ctx, "a/1", "", clientv3.WithLease(session.Lease()))), rpctypes.ErrPermissionDenied)
			must(0, session.Close())

			lease := must(reader.Grant(c.ctx, 60)).ID
			must(writer.Put(c.ctx, "a/1", "", clientv3.WithLease(lease)))
			c.wantError(errorOf(reader.KeepAliveOnce(c.ctx, lease)), rpctypes.ErrPermissionDenied)
			c.wantError(errorOf(reader.Revoke(c.ctx, lease)), rpctypes.ErrPermissionDenied)
		}
		c.wantError(errorOf(c.user("outsider", "cdrw /elsewhere%.0[1]s").Grant(c.ctx, 60)), rpctypes.ErrPermissionDenied)
	})
}

func TestDeniedRenewalSparesOtherLeasesOnItsStream(t *testing.T) {
	testKeyGrants(t, 3, func(t *testing.T, c *keyGrantCluster) {
		app, everyone, ctx := c.user("app", "cdrw %[1]s prefix=a/"), c.user("all", "cdrw %[1]s prefix="), c.ctx
		c.DelayPeers(time.Millisecond) // so that the renewals queue up behind a commit
		var leases []clientv3.LeaseID
		for range 9 {
			leases = append(leases, must(app.Grant(ctx, 60)).ID)
		}
		for _, shared := range []int{0, 4} {
			must(everyone.Put(ctx, fmt.Sprint("b/", shared), "", clientv3.WithLease(leases[shared])))
		}
		stream := must(pb.NewLeaseClient(app.ActiveConnection()).LeaseKeepAlive(ctx))
		for _, id := range leases {
			must(0, stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(id)}))
		}
		for _, id := range slices.Concat(leases[1:4], leases[5:]) {
			if r, err := stream.Recv(); err != nil || r.ID != int64(id) || r.TTL != 60 {
				t.Fatalf("renewing lease %d: got %v, %v", id, r, err)
			}
		}
		c.wantError(errorOf(stream.Recv()), rpctypes.ErrGRPCPermissionDenied)
	})
}

func TestKeyGrantsConfineNativeClients(t *testing.T) {
	testKeyGrants(t, 1, func(t *testing.T, c *keyGrantCluster) {
		c.user("app", "cdrw %[1]s prefix=a")
		other, app, ctx, space := c.user("other", "cdrw %[1]s prefix=b"), c.native("app"), c.ctx, keyspace.At(c.root)
		lease := must(other.Grant(ctx, 60)).ID
		must(other.Put(ctx, "b", "secret", clientv3.WithLease(lease)))
		own := space.Keys + "/a"
		must(app.Multi(ctx, client.CreateOp(own, nil), client.SetOp(own, nil), client.MoveTreeOp(own, own+"2"), client.DeleteOp(own+"2"), client.CreateOp(own, nil)))
		for _, op := range []client.Op{
			client.DeleteOp(space.Lease(int64(lease))), client.SetOp(space.Lease(int64(lease)), nil), client.DeleteTreeOp(space.Keys),
			client.CreateOp(space.Keys+"/c", nil), client.MoveTreeOp(own, space.Keys+"/c"),
		} {
			c.wantError(errorOf(app.Multi(ctx, op)), client.ErrNoAuth)
		}
		// The errors must not reveal whether a key exists.
		attempt := func() (errs []string) {
			path := space.Keys + "/b"
			_, _, exists := app.Exists(ctx, path)
			for _, err := range []error{
				exists, errorOf(app.Get(ctx, path)), errorOf(app.Set(ctx, path, nil)), app.Delete(ctx, path),
				errorOf(app.Multi(ctx, client.CreateOp(path+"/child", nil))), errorOf(app.Multi(ctx, client.CopyTreeOp(path, own+"2"))),
			} {
				c.wantError(err, client.ErrNoAuth)
				errs = append(errs, fmt.Sprint(err))
			}
			return errs
		}
		present := attempt()
		for _, root := range []string{c.root, space.Keys} {
			for e, err := range app.List(ctx, root) {
				if err == nil {
					t.Errorf("a listing of %s reveals %s", root, e.Path)
				}
			}
		}
		must(other.Revoke(ctx, lease))
		if absent := attempt(); !slices.Equal(present, absent) {
			t.Errorf("an existing key gets %q, and a missing one %q", present, absent)
		}
	})
}
