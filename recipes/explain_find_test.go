package recipes_test

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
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

		for _, selection := range []wire.Selection{wire.FindTransient, wire.FindContenders, wire.FindRoots} {
			for e, err := range plumbing.Find(ctx, bob, "/", selection) {
				if err != nil || !strings.HasPrefix(e.Path, "/teams/a/app") && (e.Path != "/" || e.Stat != client.Stat{}) {
					t.Errorf("selection %d reveals %+v, %v", selection, e, err)
				}
			}
		}

		createNumbered(t, root, "/leases/%d", wire.FindTransientMax, client.TTL(time.Hour))
		check(root, "/ truncated 0+0, "+locks, 2)
		check(bob, bobs, 1)
		if _, err := recipes.ExplainTreeUpTo(ctx, root, "/", 5); !errors.Is(err, client.ErrTooMany) {
			t.Errorf("above the limit: %v", err)
		}

		if _, err := recipes.ExplainTree(ctx, bob, "/pool"); !errors.Is(err, client.ErrNoAuth) {
			t.Errorf("outside the grants: %v", err)
		}
	})
}

func TestExplainTreeOmitsOnceResults(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, c := startWithRoot(t)
		ctx := within(t)
		createNumbered(t, c, "/leases/key-%d", 1, client.TTL(time.Hour))
		createNumbered(t, c, "/results/%d", 1, client.TTL(time.Hour))
		once := recipes.NewOnce(c, "/once", time.Hour)
		_, _, err := once.Do(ctx, "done", func(context.Context, *recipes.Hold) ([]byte, []client.Op, error) { return nil, nil, nil })
		must(t, err)

		var got []string
		_, _, err = once.Do(ctx, "running", func(ctx context.Context, _ *recipes.Hold) ([]byte, []client.Op, error) {
			all, err := recipes.ExplainTree(ctx, c, "/")
			for _, e := range all {
				got = append(got, fmt.Sprint(e.Path, " ", e.Purpose))
			}
			return nil, nil, err
		})
		want := []string{"/leases/key-0 lease", "/once/locks/key-running lock", "/results/0 lease"}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	})
}

func TestTimersOfOtherRecipesHideNoLease(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, c := startWithRoot(t)
		createNumbered(t, c, "/leases/%d", 1, client.TTL(time.Hour))
		for _, pattern := range []string{
			"/q/.keys/%032d", "/q/.errors/500-%010d", "/q/.results/500-%010d", "/q/items/500-%010d/not-due", "/once/results/key-%d",
		} {
			if createNumbered(t, c, pattern, wire.FindTransientMax+1, client.TTL(time.Hour)); testing.Short() {
				break
			}
		}
		all, err := recipes.ExplainTree(within(t), c, "/")
		if err != nil || len(all) != 1 || all[0].Path != "/leases/0" {
			t.Errorf("got %+v, %v", all, err)
		}
	})
}

func TestExplainFindsForeignSemaphoresAndWriteLocks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, c := startWithRoot(t)
		ctx := within(t)
		for _, path := range []string{"/group", "/kazoo", "/precreated"} {
			createNumbered(t, c, path+"/%032x", 1, client.Ephemeral())
		}
		must(t, errorOf(c.Multi(ctx, client.SetOp("/kazoo", []byte("1")), client.CreateOp("/precreated-__lock__", nil))))
		createContenders(t, c, "/kazoo-__lock__", "2f__lock__", "1f__lock__")
		createContenders(t, c, "/curator/leases", "_c_b-lease-")
		createContenders(t, c, "/curator/locks", "_c_c-lock-", "_c_d-lock-")
		createContenders(t, c, "/curator/leases", "_c_a-lease-") // the first waiter's
		createContenders(t, c, "/mixed", "x-7-", "lock-")
		createContenders(t, c, "/write", "x-7-", "x--5-")

		describe := func(e recipes.Explanation) string {
			return fmt.Sprintf("%s %s %d+%d", e.Path, e.Purpose, len(e.Holders()), len(e.Waiters()))
		}
		check := func(root, want string) {
			t.Helper()
			all, err := recipes.ExplainTree(ctx, c, root)
			var got []string
			for _, e := range all {
				got = append(got, describe(e))
				if e.Path != "/" && describe(explained(t, c, e.Path)) != describe(e) {
					t.Errorf("Explain disagrees with %s", describe(e))
				}
				if len(e.Waiters()) > 0 && len(recipes.Circles(e)) != len(e.Waiters()) { // all are one session
					t.Errorf("%s has %d cycles", describe(e), len(recipes.Circles(e)))
				}
			}
			if err != nil || strings.Join(got, ", ") != want {
				t.Errorf("got %q, %v; want %s", got, err, want)
			}
		}
		const rest = "/kazoo semaphore 1+2, /mixed lock 2+0, /precreated semaphore 1+0, /write lock 1+1"
		check("/", "/curator semaphore 1+2, /group members 1+0, "+rest)
		check("/kazoo", "/kazoo semaphore 1+2")
		createNumbered(t, c, "/many/%032x", wire.FindTransientMax, client.Ephemeral())
		check("/", "/ truncated 0+0, /curator semaphore 1+2, "+rest)
		must(t, errorOf(recipes.ExplainTreeUpTo(ctx, c, "/", 100))) // members do not count
	})
}

func TestFindBelowUnreadableRootSearchesOnlyKnownPlaces(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		ctx := within(t)
		must(t, admin.RolesOf(root).Put(ctx, "app",
			access.Grant{Perms: access.Read, Pattern: "/teams/*/app"}, access.Grant{Perms: access.Read, Pattern: "/locks/a"}))
		must(t, admin.UsersOf(root).Put(ctx, "bob", "app"))
		token, err := admin.UsersOf(root).NewToken(ctx, "bob", "t", time.Hour)
		must(t, err)
		anonymous, bob := cluster.Client(t), cluster.Client(t, func(c *client.Config) { c.Token = token })
		for _, lock := range []string{"/locks/a", "/secret/customer", "/teams/a/app", "/teams/a/secret"} {
			createContenders(t, root, lock, "lock-")
		}
		for _, path := range []string{"/secret", "/teams/a", "/teams", "/"} { // their children stay readable
			must(t, errorOf(root.SetACL(ctx, path, access.Creator())))
		}
		check := func(c *client.Client, selection wire.Selection, want string) {
			t.Helper()
			var got []string
			for e, err := range plumbing.Find(ctx, c, "/", selection) {
				must(t, err)
				got = append(got, e.Path)
			}
			if strings.Join(got, " ") != want {
				t.Errorf("selection %d: got %q, want %s", selection, got, want)
			}
		}
		check(anonymous, wire.FindRoots, "/locks")
		check(bob, wire.FindRoots, "/locks /locks/a /teams/a/app")
		for _, selection := range []wire.Selection{wire.FindTransient, wire.FindContenders} {
			const standard = "/ /locks /locks/a /locks/a/lock-0000000000"
			check(anonymous, selection, standard)
			check(bob, selection, standard+" /teams/a/app /teams/a/app/lock-0000000000")
		}
	})
}

func TestFindPagesShowOneSnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, c := startWithRoot(t)
		ctx := within(t)
		const locks = 5100 // several pages, and too many nodes to walk
		createNumbered(t, c, "/l/%04d/lock-0000000000", locks, client.Ephemeral())
		createContenders(t, c, "/l", "lock-")
		createContenders(t, c, "/l-outside", "lock-")
		for i, selection := range []wire.Selection{wire.FindContenders, wire.FindTransient} {
			var got, want []string
			for e, err := range c.List(ctx, "/l") {
				must(t, err)
				want = append(want, e.Path)
			}
			for e, err := range plumbing.Find(ctx, c, "/l", selection) {
				must(t, err)
				if len(got) == 0 {
					must(t, errorOf(c.DeleteTree(ctx, fmt.Sprint("/l/000", i))))
					must(t, errorOf(c.DeleteTree(ctx, fmt.Sprint("/l/509", i))))
					must(t, errorOf(c.Set(ctx, "/l/5080/lock-0000000000", nil)))
					createContenders(t, c, fmt.Sprint("/l/new", i), "lock-")
				}
				got = append(got, e.Path)
			}
			if !slices.Equal(got, want) {
				t.Errorf("selection %d: found %d nodes, want the %d of the first page's snapshot, in order", selection, len(got), len(want))
			}
		}
	})
}

// withoutFind is a connection whose server does not know Find, like one of an earlier release.
type withoutFind struct{ net.Conn }

func (c withoutFind) Write(p []byte) (int, error) {
	const unknownRead = 63
	p = slices.Clone(p)
	for rest := p; len(rest) > 0; { // the client writes whole frames
		body := rest[4:min(len(rest), 4+int(binary.BigEndian.Uint32(rest)))]
		var request wire.Request
		if wire.DecodeRequest(body, &request) == nil && request.Kind == wire.Find {
			body[1] = unknownRead
		}
		rest = rest[4+len(body):]
	}
	return c.Conn.Write(p)
}

func TestExplainTreeNamesRemedyIfServerLacksFind(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		ctx, path := within(t), tree(t)
		c := dial(t, wrapConns(func(nc net.Conn) net.Conn { return withoutFind{nc} }))
		createContenders(t, c, path+"/a", "lock-", "lock-")
		all, err := recipes.ExplainTree(ctx, c, path)
		if !errors.Is(err, client.ErrUnimplemented) || !strings.Contains(err.Error(), "coxswain members level") {
			t.Errorf("got %+v, %v", all, err)
		}
	})
}

func BenchmarkExplainTree(b *testing.B) {
	for _, size := range []struct{ locks, others, members int }{
		{300, 1000, 0}, {300, 1_000_000, 0}, {300, 0, 1_000_000}, {3000, 1000, 0}, {150_000, 1000, 0},
	} {
		b.Run(fmt.Sprintf("locks=%d/others=%d/members=%d", size.locks, size.others, size.members), func(b *testing.B) {
			cluster := servertest.Start(b, 1)
			connect := func() *client.Client {
				return cluster.Client(b, func(c *client.Config) { c.SessionTimeout = time.Minute })
			}
			createEphemeral := func(format string, n int) {
				const perSession = 50_000
				for ; n > 0; n -= perSession {
					createNumbered(b, connect(), fmt.Sprint("/app/", n, format), min(n, perSession), client.Ephemeral())
				}
			}
			c := connect()
			createNumbered(b, c, "/app/n%d", size.others)
			createEphemeral("/m%d", size.members)
			createEphemeral("/l%d/lock-0000000000", size.locks)
			for b.Loop() {
				if all, err := recipes.ExplainTree(b.Context(), c, "/"); err != nil || len(all) < size.locks {
					b.Fatal(len(all), err)
				}
			}
		})
	}
}
