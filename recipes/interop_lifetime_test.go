//go:build interop

package recipes_test

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// Both libraries reconnect by themselves, and keep pinging after their login has failed.
func TestInteropRevokedClientLosesLock(t *testing.T) {
	t.Parallel()
	for name, command := range map[string][]string{
		"kazoo":   {"/usr/bin/python3", "testdata/interop/kazoo_locks.py"},
		"Curator": {"java", "-cp", "/usr/share/java/curator-recipes.jar", "testdata/interop/CuratorLocks.java"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, super := within(t), filepath.Join(t.TempDir(), "super")
			must(t, os.WriteFile(super, []byte("root:secret"), 0o600))
			cluster := servertest.Start(t, 1, func(c *server.Config) {
				c.SuperUserFile, c.ZooKeeperAddr, c.ZooKeeper.SessionTimeoutMax = super, "127.0.0.1:0", 8*time.Second
			})
			root := cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("secret") })
			users := admin.UsersOf(root)
			must(t, cmp.Or(users.Put(ctx, "app", access.AdminRole), admin.Require(ctx, root, true)))
			token, err := users.NewToken(ctx, "app", "t", time.Hour)
			must(t, err)
			foreign := startDriver(t, command[0], append(command[1:], cluster.Server(0).ZooKeeperAddr(), "app:"+token.Reveal())...)
			if !foreign(t, "mutex", "/l", patience.Milliseconds()) {
				t.Fatal("the library did not get a free lock")
			}
			must(t, users.DeleteToken(ctx, "app", "t"))
			_, err = recipes.NewLock(root, "/l").Acquire(within(t))
			must(t, err)
		})
	}
}

// A kazoo Lock creates its path only once.
func TestInteropKazooLockOutlivesIdlePathAndRestart(t *testing.T) {
	t.Parallel()
	addrs, err := ports.Free(1)
	must(t, err)
	cluster := servertest.Start(t, 1, func(c *server.Config) {
		c.ZooKeeperAddr, c.ZooKeeper.ContainerGrace = addrs[0], time.Millisecond
	})
	c, foreign := cluster.Client(t), startDriver(t, "/usr/bin/python3", "testdata/interop/kazoo_locks.py", addrs[0])
	// awaitReaper returns after a scan for empty containers.
	awaitReaper := func() {
		_, err := c.Multi(within(t), client.CreateOp("/z/a", nil, client.ContainerParents()), client.DeleteOp("/z/a"))
		must(t, err)
		testkit.Eventually(t, "the deletion of an empty container", func() bool {
			_, exists, err := c.Exists(within(t), "/z")
			return err == nil && !exists
		})
	}
	kinds := map[string]recipes.Library{"mutex": recipes.Kazoo, "patterns": ""}
	for kind, library := range kinds {
		h, err := recipes.NewLock(c, "/"+kind, recipes.CompatibleWith(library)).Acquire(within(t))
		must(t, err)
		if foreign(t, kind, "/"+kind, blockedFor.Milliseconds()) {
			t.Fatal("kazoo acquired a held lock")
		}
		must(t, h.Release(within(t)))
		if !foreign(t, kind, "/"+kind, patience.Milliseconds()) || !foreign(t, "release") {
			t.Fatalf("kazoo did not get the released lock %s", kind)
		}
	}
	for round := range 3 {
		if round == 1 {
			cluster.Stop(0)
			cluster.Run(0)
		}
		awaitReaper()
		awaitReaper()
		for kind := range kinds {
			if !foreign(t, kind, "/"+kind, patience.Milliseconds()) || !foreign(t, "release") {
				t.Fatalf("round %d: kazoo did not get the free lock %s", round, kind)
			}
		}
	}
}
