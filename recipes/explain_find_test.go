package recipes_test

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

// createNumbered creates n nodes, whose paths are format with the numbers from 0.
func createNumbered(t testing.TB, c *client.Client, format string, n int, options ...client.CreateOption) {
	t.Helper()
	var ops []client.Op
	for i := range n {
		ops = append(ops, client.CreateOp(fmt.Sprintf(format, i), nil, append(options, client.Parents())...))
		if len(ops) == 500 || i == n-1 {
			if _, err := c.Multi(t.Context(), ops...); err != nil {
				t.Fatal(err)
			}
			ops = nil
		}
	}
}

func TestExplainTreeIsTheSameAtAnySize(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		ctx := within(t)
		must(t, admin.RolesOf(root).Put(ctx, "app", access.Grant{Perms: access.Read, Pattern: "/teams/*/app"}))
		must(t, admin.UsersOf(root).Put(ctx, "bob", "app"))
		token, err := admin.UsersOf(root).NewToken(ctx, "bob", "t", time.Hour)
		must(t, cmp.Or(err, admin.Require(ctx, root, true)))
		bob := cluster.Client(t, func(c *client.Config) { c.Token = token })

		createNumbered(t, root, "/hand/lock-%010d", 1)
		createContenders(t, root, "/hand", "lock-")
		createContenders(t, root, "/teams/a/app/kazoo", "1f__lock__", "2f__lock__")
		createContenders(t, root, "/teams/secret/lock", "lock-")
		createContenders(t, root, "/pool/permits", "permit-")
		createContenders(t, root, "/pool/queue", "wait-")
		createContenders(t, root, "/big", "lock-")
		must(t, errorOf(root.Multi(ctx, client.CreateOp("/big/delay", nil, client.TTL(time.Hour)), client.CreateOp("/ttl", nil, client.TTL(time.Hour)))))
		check := func(c *client.Client, want string, circles int) {
			t.Helper()
			all, err := recipes.ExplainTree(ctx, c, "/")
			var got []string
			for _, e := range all {
				got = append(got, fmt.Sprintf("%s %s %d+%d", e.Path, e.Purpose, len(e.Holders()), len(e.Waiters())))
			}
			if err != nil || strings.Join(got, ", ") != want || len(recipes.Circles(all...)) != circles {
				t.Errorf("got %q, %d cycles, %v; want %s", got, len(recipes.Circles(all...)), err, want)
			}
		}
		const locks = "/big lock 0+1, /hand lock 1+1, /pool semaphore 1+1, /teams/a/app/kazoo lock 1+1, /teams/secret/lock lock 1+0"
		const bobs = "/ unreadable 0+0, /teams/a/app/kazoo lock 1+1"
		check(root, locks+", /ttl lease 0+0", 2)
		check(bob, bobs, 1)

		createNumbered(t, root, "/big/n%d", 10_001)
		check(root, locks+", /ttl lease 0+0", 2)
		if e := explained(t, root, "/big"); len(e.Waiters()) != 1 {
			t.Errorf("a lock with many other children: %+v", e)
		}

		createNumbered(t, root, "/leases/%d", wire.FindTransientMax, client.TTL(time.Hour))
		check(root, "/ truncated 0+0, "+locks, 2)
		check(bob, bobs, 1)

		for _, selection := range []wire.Selection{wire.FindTransient, wire.FindContenders, wire.FindRoots} {
			for e, err := range bob.Find(ctx, "/", selection) {
				if err != nil || !strings.HasPrefix(e.Path, "/teams/a/app") && (e.Path != "/" || e.Stat != client.Stat{}) {
					t.Errorf("selection %d reveals %+v, %v", selection, e, err)
				}
			}
		}
		if _, err := recipes.ExplainTree(ctx, bob, "/pool"); !errors.Is(err, client.ErrNoAuth) {
			t.Errorf("outside the grants: %v", err)
		}
	})
}

func TestFindPagesShowOneSnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, c := startWithRoot(t)
		ctx := within(t)
		const locks = 5100 // several pages, and too many nodes to walk
		createNumbered(t, c, "/l/%04d/lock-0000000000", locks, client.Ephemeral())
		found := map[string]bool{}
		for e, err := range c.Find(ctx, "/l", wire.FindContenders) {
			must(t, err)
			if len(found) == 0 {
				must(t, errorOf(c.DeleteTree(ctx, "/l/5099")))
				createContenders(t, c, "/l/new", "lock-")
			}
			found[e.Path] = true
		}
		if len(found) != 1+2*locks || !found["/l/5099/lock-0000000000"] {
			t.Errorf("found %d nodes, want the %d of the first page's snapshot", len(found), 1+2*locks)
		}
	})
}

func BenchmarkExplainTree(b *testing.B) {
	for _, size := range []struct{ locks, others, members int }{
		{300, 1000, 0}, {300, 20_000, 0}, {300, 1_000_000, 0}, {300, 0, 50_000}, {3000, 20_000, 0}, {30_000, 20_000, 0},
	} {
		b.Run(fmt.Sprintf("locks=%d/others=%d/members=%d", size.locks, size.others, size.members), func(b *testing.B) {
			c := servertest.Start(b, 1).Client(b, func(c *client.Config) { c.SessionTimeout = time.Minute })
			createNumbered(b, c, "/app/n%d", size.others)
			createNumbered(b, c, "/app/m%d", size.members, client.Ephemeral())
			createNumbered(b, c, "/app/l%d/lock-0000000000", size.locks, client.Ephemeral())
			for b.Loop() {
				if all, err := recipes.ExplainTree(b.Context(), c, "/"); err != nil || len(all) < size.locks {
					b.Fatal(len(all), err)
				}
			}
		})
	}
}
