package recipes_test

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// startWithRoot returns a cluster and a client of its superuser.
func startWithRoot(t *testing.T) (*servertest.Cluster, *client.Client) {
	super := filepath.Join(t.TempDir(), "super")
	must(t, os.WriteFile(super, []byte("root:rootpass\n"), 0o600))
	cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
	return cluster, cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("rootpass") })
}

func errorOf[T any](_ T, err error) error { return err }

func TestUnreadableIsNotAbsent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		c, ctx := cluster.Client(t), within(t)
		for _, prefix := range []string{"/sem/permits/permit-", "/e/candidate-", "/l/lock-", "/g/m-", "/s/web/i-", "/q/items/500-", "/c/v-", "/c/v-", "/tx/t-"} {
			must(t, errorOf(root.SetACL(ctx, createSequential(t, root, prefix), access.Creator())))
		}
		_, _, leader := recipes.NewElection(c, "/e").Leader(ctx)
		for name, err := range map[string]error{
			"Leader":         leader,
			"Observe":        errorOf(recipes.NewElection(c, "/e").Observe(ctx)),
			"Semaphore":      errorOf(recipes.NewSemaphore(c, "/sem", 1).Acquire(ctx, 1)),
			"Lock":           errorOf(recipes.NewLock(c, "/l").Acquire(ctx)),
			"Enter":          errorOf(recipes.NewLock(c, "/l").Enter(ctx, true, c.Multi)),
			"Read":           errorOf(recipes.NewRWLock(c, "/l").Read(ctx)),
			"Explain":        errorOf(recipes.Explain(ctx, c, "/sem")),
			"NewCache":       errorOf(recipes.NewCache(ctx, c, "/s")),
			"Members":        errorOf(recipes.NewGroup(c, "/g").Members(ctx)),
			"Group.Watch":    errorOf(recipes.NewGroup(c, "/g").Watch(ctx)),
			"Lookup":         errorOf(recipes.NewRegistry(c, "/s").Lookup(ctx, "web")),
			"LookupAll":      errorOf(recipes.NewRegistry(c, "/s").LookupAll(ctx)),
			"Registry.Watch": errorOf(recipes.NewRegistry(c, "/s").Watch(ctx, "web")),
			"TryTake":        errorOf(recipes.NewQueue(c, "/q").TryTake(ctx)),
			"History":        errorOf(recipes.NewConfig[int](c, "/c").History(ctx)),
			"Pending":        errorOf(recipes.NewTwoPhase(c, "/tx").Pending(ctx, "me")),
		} {
			if !errors.Is(err, client.ErrNoAuth) {
				t.Errorf("%s: %v", name, err)
			}
		}
		if all, err := recipes.ExplainTree(ctx, c, "/l"); len(all) != 1 || all[0].Purpose != recipes.PurposeUnreadable {
			t.Errorf("ExplainTree: %+v, %v", all, err)
		}
	})
}

func TestCacheWaitsForUnreadableNodeUnlessSkipping(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		c, ctx := cluster.Client(t), within(t)
		strict, err := recipes.NewCache(ctx, c, "/")
		must(t, err)
		defer strict.Close()
		skipping, err := recipes.NewCache(ctx, c, "/", recipes.SkipUnreadable())
		must(t, err)
		defer skipping.Close()
		_, stat, err := root.Create(ctx, "/secret", nil, client.WithACL(access.Creator()))
		must(t, err)
		testkit.Eventually(t, "the rejection", func() bool { return errors.Is(strict.Err(), client.ErrNoAuth) })
		_, changed := strict.View()
		wantError(t, "Wait", strict.Wait(ctx, stat.Czxid), client.ErrNoAuth)
		must(t, skipping.Wait(ctx, stat.Czxid))
		must(t, skipping.Err())

		must(t, errorOf(root.Multi(ctx, client.CreateOp("/later", nil), client.DeleteOp("/secret"))))
		done(t, "the recovery", changed)
		view, _ := strict.View()
		if _, ok := view.Get("/later"); !ok || strict.Err() != nil {
			t.Errorf("the cache has not caught up: %v", strict.Err())
		}
	})
}

func TestCacheOfRootIgnoresReservedSubtree(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		must(t, admin.UsersOf(root).Put(within(t), "bob"))
		cache, err := recipes.NewCache(within(t), cluster.Client(t), "/")
		must(t, err)
		cache.Close()
	})
}

func TestExplainDoesNotReportHiddenSessionAsEnded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		ctx := within(t)
		must(t, admin.RolesOf(root).Put(ctx, "readers", access.Grant{Perms: access.Read, Pattern: "/"}))
		must(t, admin.UsersOf(root).Put(ctx, "bob", "readers"))
		token, err := admin.UsersOf(root).NewToken(ctx, "bob", "t", time.Hour)
		must(t, cmp.Or(err, admin.Require(ctx, root, true)))
		createSequential(t, root, "/l/lock-")
		for _, level := range []client.Level{client.Linearizable, client.Stale} {
			all, err := recipes.ExplainTree(ctx, cluster.Client(t, func(c *client.Config) { c.Token, c.Level = token, level }), "/")
			if len(all) != 1 || len(all[0].Claims) != 1 || all[0].Claims[0].Ended || !all[0].Claims[0].Hidden {
				t.Errorf("level %v: %+v, %v", level, all, err)
			}
		}
	})
}

func TestWatchersFailWhenANodeIsHidden(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		c, ctx := cluster.Client(t), within(t)
		must(t, errorOf(c.Multi(ctx, client.CreateOp("/e", nil))))
		terms := observe(t, recipes.NewElection(c, "/e"))
		members, err := recipes.NewGroup(c, "/e").Watch(ctx)
		must(t, err)
		defer members.Close()
		createSequential(t, root.Protected(access.Creator()), "/e/candidate-")
		createSequential(t, c, "/e/candidate-")
		for term := range client.Until(ctx, terms.C()) {
			if term.Zxid != 0 {
				t.Errorf("the waiter %s is reported as leader", term.Path)
			}
		}
		if !errors.Is(terms.Err(), client.ErrNoAuth) {
			t.Error(terms.Err())
		}
		testkit.Eventually(t, "the group watch fails", func() bool { return errors.Is(members.Err(), client.ErrNoAuth) })
		must(t, errorOf(root.DeleteTree(ctx, "/e")))
		testkit.Eventually(t, "the group watch recovers", func() bool { return members.Err() == nil })
	})
}

func TestWatchersCatchUpWhenAPermissionReturns(t *testing.T) {
	for _, by := range []string{"role", "role, reconnecting", "ACL", "ACL, reconnecting"} {
		t.Run(by, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				cluster, root := startWithRoot(t)
				ctx, users := within(t), admin.UsersOf(root)
				must(t, admin.NamespacesOf(root).Create(ctx, admin.NamespaceSpec{Name: "team"}))
				must(t, users.Put(ctx, "bob", "team"))
				token, err := users.NewToken(ctx, "bob", "t", time.Hour)
				must(t, err)
				c, dir := cluster.Client(t), "/app"
				permit := func(allowed bool) {
					acl := map[bool]access.List{true: access.Open(), false: access.Creator()}[allowed]
					must(t, errorOf(root.SetACL(ctx, dir+"/value", acl)))
					must(t, errorOf(root.SetACL(ctx, dir, acl)))
				}
				if strings.HasPrefix(by, "role") {
					c, dir = cluster.Client(t, func(c *client.Config) { c.Token = token }), access.NamespacePath("team")+dir
					permit = func(allowed bool) { must(t, users.Put(ctx, "bob", map[bool][]string{true: {"team"}}[allowed]...)) }
				}
				must(t, errorOf(root.Multi(ctx, client.CreateOp(dir+"/value", nil, client.Parents()))))
				cache, err := recipes.NewCache(ctx, c, dir)
				must(t, err)
				defer cache.Close()
				skipping, err := recipes.NewCache(ctx, c, dir, recipes.SkipUnreadable())
				must(t, err)
				defer skipping.Close()
				var value *client.Watch
				must(t, errorOf(c.Get(ctx, dir+"/value", client.WithWatch(&value))))
				holder, err := recipes.NewLock(root, dir+"-lock").Acquire(ctx)
				must(t, err)
				waiter := background(func() error { return errorOf(recipes.NewLock(c, dir+"-lock").Acquire(ctx)) })
				time.Sleep(time.Second) // virtual

				permit(false)
				must(t, holder.Release(ctx))
				must(t, errorOf(root.Set(ctx, dir+"/value", []byte("new"))))
				if strings.HasSuffix(by, "reconnecting") {
					must(t, errorOf(root.Multi(ctx, client.CreateOp("/later", nil))))
					must(t, c.Sync(ctx)) // the watches' position is now past the hidden changes
					cluster.CutClients(0)
				}
				time.Sleep(2 * time.Second)
				select {
				case <-value.C():
					t.Fatal("a hidden change has fired a watch")
				default:
				}
				permit(true)

				must(t, <-waiter)
				testkit.Eventually(t, "the watch", func() bool { return len(value.C()) > 0 })
				for _, cache := range []*recipes.Cache{cache, skipping} {
					testkit.Eventually(t, "the cache", func() bool {
						view, _ := cache.View()
						node, _ := view.Get(dir + "/value")
						return string(node.Data) == "new"
					})
				}
			})
		})
	}
}

func TestDeletedNodeRevealsNoHiddenChange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		c, ctx := cluster.Client(t), within(t)
		w, err := c.AddWatch(ctx, "/a", client.Recursive())
		must(t, err)
		defer w.Close()
		for _, path := range []string{"/a", "/a/x"} {
			must(t, errorOf(root.Multi(ctx, client.CreateOp(path, nil, client.WithACL(access.Creator())))))
		}
		must(t, errorOf(root.DeleteTree(ctx, "/a")))
		must(t, admin.UsersOf(root).Put(ctx, "unrelated"))
		must(t, errorOf(root.Multi(ctx, client.CreateOp("/a", nil))))
		// The parent is readable, so the creation and the deletion of /a are one gap each.
		for _, want := range []client.EventType{client.EventGap, client.EventGap, client.EventCreated} {
			if e := <-w.C(); e.Type != want || e.Path != "/a" {
				t.Fatalf("the watch reports %+v, want %v", e, want)
			}
		}
	})
}

func TestUnrelatedPermissionRevealsNoHiddenChange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		c, ctx := cluster.Client(t), within(t)
		for _, path := range []string{"/a", "/a/x"} {
			must(t, errorOf(root.Multi(ctx, client.CreateOp(path, nil, client.WithACL(access.Creator())))))
		}
		w, err := c.AddWatch(ctx, "/", client.Recursive())
		must(t, err)
		defer w.Close()
		must(t, errorOf(root.Multi(ctx, client.DeleteOp("/a/x"))))
		must(t, admin.UsersOf(root).Put(ctx, "unrelated"))
		must(t, errorOf(root.Multi(ctx, client.CreateOp("/marker", nil))))
		if e := <-w.C(); e.Path != "/marker" {
			t.Errorf("the watch reports %+v", e)
		}
	})
}
