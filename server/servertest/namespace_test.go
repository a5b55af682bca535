package servertest_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/znode"
)

// wantError fails unless err matches want, which may be nil, and contains all texts.
func wantError(t *testing.T, err, want error, texts ...string) {
	t.Helper()
	if !errors.Is(err, want) || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(err.Error(), text) }) {
		t.Fatalf("got %v, want %v with %q", err, want, texts)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func namespaceSpec(name string) admin.NamespaceSpec {
	return admin.NamespaceSpec{Namespace: access.Namespace{Name: name}}
}

// withNamespaces starts an open cluster in which pay and ads are namespaces and their users.
func withNamespaces(t *testing.T, servers int, options ...servertest.Option) (_ *servertest.Cluster, root, pay *client.Client) {
	cluster, root := withUsers(t, servers, map[string]string{"pay": "", "viewer": "", "ads": ""}, options...)
	for _, name := range []string{"pay", "ads"} {
		wantError(t, admin.NamespacesOf(root).Create(t.Context(), namespaceSpec(name)), nil)
		wantError(t, admin.UsersOf(root).Put(t.Context(), name, name), nil)
	}
	wantError(t, admin.UsersOf(root).Put(t.Context(), "viewer", "pay.read"), nil)
	pay, err := cluster.Client(t, as("pay")).Namespace(t.Context(), "pay")
	wantError(t, err, nil)
	return cluster, root, pay
}

// TestNamespaceIsOpaque checks noninterference: while a team writes at random, outsiders get no
// events, and the same error for each request whether or not its node exists.
func TestNamespaceIsOpaque(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root, pay := withNamespaces(t, 1)
		ctx, random := t.Context(), rand.New(rand.NewPCG(1, 2))
		paths := []string{"/a", "/a/b", "/a/b/c"}
		for _, user := range []string{"", "ads"} {
			wantError(t, admin.Require(ctx, root, user != ""), nil)
			outsider := cluster.Client(t, as(user))
			observe := func() (seen []string) {
				for _, path := range paths {
					path = "/namespaces/pay" + path
					errs := []error{errorOf(outsider.Get(ctx, path)), errorOf(outsider.Quotas(ctx, path)), errorOf(outsider.Txn(ctx, client.If(client.AbsentOp(path))))}
					for _, op := range []client.Op{
						client.CreateOp(path, nil), client.SetOp(path, nil), client.DeleteOp(path), client.CopyTreeOp(path, "/namespaces/ads/x"),
						client.CopyTreeOp("/namespaces/ads", path), client.DeleteTreeOp("/namespaces"),
					} {
						errs = append(errs, errorOf(outsider.Multi(ctx, op)))
					}
					for _, err := range errs {
						wantError(t, err, client.ErrNoAuth)
						seen = append(seen, err.Error())
					}
				}
				return seen
			}
			watch, err := outsider.AddWatch(ctx, "/", client.Recursive(), client.SkipUnreadable())
			wantError(t, err, nil)
			before := observe()
			for range 10 {
				path := paths[random.IntN(len(paths))]
				create := client.CreateOp(path, nil, client.Parents(), client.WithACL(access.Open()))
				wantError(t, errorOf(pay.Txn(ctx, client.If(client.AbsentOp(path)).Then(create).Else(client.DeleteTreeOp(path)))), nil)
				if after := observe(); !slices.Equal(before, after) {
					t.Fatalf("user %q saw %q, then %q", user, before, after)
				}
			}
			created(t, root, "/public"+user, "", client.WithACL(access.Open()))
			if e := <-watch.C(); e.Path != "/public"+user {
				t.Errorf("user %q received %+v", user, e)
			}
			for s, err := range outsider.Sessions(ctx) {
				if err != nil || s.User == "pay" {
					t.Errorf("user %q listed %+v, %v", user, s, err)
				}
			}
			wantError(t, errorOf(outsider.Namespace(ctx, "pay")), client.ErrNoAuth)
			namespaces, err := outsider.Namespaces(ctx)
			usage, usageErr := outsider.Usage(ctx)
			if wantError(t, cmp.Or(err, usageErr), nil); strings.Contains(fmt.Sprintf("%#v %#v", namespaces, usage), "pay") {
				t.Errorf("user %q sees %#v and %#v", user, namespaces, usage)
			}
		}

		viewer := cluster.Client(t, as("viewer"))
		created(t, pay, "/open", "", client.WithACL(access.Open()))
		wantError(t, errorOf(viewer.Get(ctx, "/namespaces/pay/open")), nil)
		wantError(t, errorOf(viewer.Set(ctx, "/namespaces/pay/open", nil)), client.ErrNoAuth)
		var users []string
		for s, err := range viewer.Sessions(ctx) {
			wantError(t, err, nil)
			users = append(users, s.User)
		}
		if !slices.Equal(users, []string{"pay", "viewer"}) {
			t.Errorf("a member lists the sessions of %v", users)
		}
	})
}

func TestNamespaceLifecycleLosesNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root, pay := withNamespaces(t, 1, func(c *server.Config) { c.SnapshotEntries = 20 })
		ctx, namespaces := t.Context(), admin.NamespacesOf(root)
		for i := range 50 {
			created(t, pay, fmt.Sprint("/data/", i), "")
		}
		cluster.Stop(0)
		cluster.Run(0)
		cluster.WaitReady(0)
		created(t, root, "/namespaces/legacy/x", "")
		created(t, root, access.RoleRoot+"/taken", "r /x")
		for _, name := range []string{"pay", "legacy", "taken"} {
			wantError(t, namespaces.Create(ctx, namespaceSpec(name)), client.ErrNodeExists, name)
		}
		wantError(t, errorOf(root.Get(ctx, "/namespaces/taken")), client.ErrNoNode)
		ads := cluster.Client(t, as("ads"))
		wantError(t, errorOf(ads.Get(ctx, "/namespaces/legacy/x")), nil)
		wantError(t, admin.NamespacesOf(ads).Create(ctx, namespaceSpec("mine")), client.ErrNoAuth)
		wantError(t, errorOf(pay.DeleteTree(ctx, "/")), client.ErrNoAuth)

		wantError(t, namespaces.Delete(ctx, "pay"), client.ErrNotEmpty, "pay, viewer", "nodes")
		wantError(t, cmp.Or(admin.UsersOf(root).Put(ctx, "pay"), admin.UsersOf(root).Delete(ctx, "viewer")), nil)
		wantError(t, namespaces.Delete(ctx, "pay"), client.ErrNotEmpty, "nodes")
		wantError(t, errorOf(root.DeleteTree(ctx, access.NamespaceRoot)), client.ErrNotEmpty)
		wantError(t, errorOf(root.DeleteTree(ctx, access.Root)), client.ErrBadArguments)
		if n, err := root.DeleteTree(ctx, "/namespaces/pay/data"); n != 51 {
			t.Fatalf("%d nodes survived, %v", n, err)
		}
		wantError(t, namespaces.Delete(ctx, "pay"), nil)
		wantError(t, namespaces.Delete(ctx, "pay"), client.ErrNoNode, "no namespace pay")
		wantError(t, namespaces.Create(ctx, namespaceSpec("pay")), nil)
	})
}

func TestNamespaceRejectsHoldersOfDeletedRole(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, root, _ := withNamespaces(t, 1)
		ctx, users := t.Context(), admin.UsersOf(root)
		for _, role := range []string{"search", "search.read"} {
			// Before level 17, deleting a role left its name in the user's record.
			wantError(t, cmp.Or(users.Put(ctx, "viewer"), errorOf(root.Set(ctx, access.UserRoot+"/viewer", []byte("role "+role+"\n")))), nil)
			wantError(t, admin.NamespacesOf(root).Create(ctx, namespaceSpec("search")), client.ErrNodeExists, "user viewer", "role "+role+" ")
		}
		wantError(t, cmp.Or(users.Put(ctx, "viewer"), admin.NamespacesOf(root).Create(ctx, namespaceSpec("search"))), nil)
	})
}

// noDeadline keeps a handshake from timing out on a busy machine.
type noDeadline struct{ net.Conn }

func (noDeadline) SetDeadline(time.Time) error { return nil }

func TestNamespaceLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root, pay := withNamespaces(t, 1)
		ctx := t.Context()
		limit := func(f func(*admin.NamespaceSpec)) { wantError(t, admin.NamespacesOf(root).Change(ctx, "pay", f), nil) }
		hold, err := recipes.NewLock(pay, "/locks/a").Acquire(ctx)
		wantError(t, err, nil)
		created(t, pay, "/lease", "holder", client.TTL(time.Hour))
		limit(func(s *admin.NamespaceSpec) { s.WriteRate, s.Sessions = 1, 2 })
		// This empties the bucket.
		wantError(t, errorOf(pay.Multi(ctx, slices.Repeat([]client.Op{client.SetOp("/", nil)}, 1000)...)), nil)
		wantError(t, errorOf(pay.Set(ctx, "/", nil)), client.ErrThrottled, "namespace pay", "write-rate limit (1 ")
		wantError(t, cmp.Or(pay.Ping(ctx), hold.Release(ctx), errorOf(pay.Set(ctx, "/lease", []byte("holder")))), nil)
		created(t, cluster.Client(t, as("ads")), "/namespaces/ads/x", "")

		viewer := cluster.Client(t, as("viewer"))
		config := client.Config{Servers: []string{cluster.Server(0).ClientAddr()}, DialContext: cluster.DialContext}
		as("pay")(&config)
		dialing, giveUp := context.WithCancel(ctx)
		defer giveUp()
		dials := 0
		config.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if dials++; dials > 1 { // Dial retries until a session is free
				giveUp()
				<-ctx.Done()
			}
			socket, err := cluster.DialContext(ctx, network, addr)
			return noDeadline{socket}, err
		}
		wantError(t, errorOf(client.Dial(dialing, config)), client.ErrTooMany, "namespace pay", "session limit (2)")

		limit(func(s *admin.NamespaceSpec) { s.WriteRate, s.Watches = 0, 1 })
		var watch, rejected *client.Watch
		wantError(t, errorOf(pay.Get(ctx, "/", client.WithWatch(&watch))), nil)
		wantError(t, errorOf(viewer.Get(ctx, "/namespaces/pay", client.WithWatch(&rejected))), client.ErrTooMany, "watch limit (1 ")
		wantError(t, errorOf(viewer.AddWatch(ctx, "/namespaces/pay")), client.ErrTooMany, "namespace pay")
		wantError(t, errorOf(pay.Set(ctx, "/", nil)), nil) // fires the watch
		wantError(t, errorOf(viewer.AddWatch(ctx, "/namespaces/pay")), nil)

		metrics := metricsOf(cluster.Server(0))
		for _, want := range []string{
			`refused_total{namespace="pay",limit="write_rate"} 1`, `refused_total{namespace="pay",limit="watches"} 2`,
			`refused_total{namespace="pay",limit="sessions"} 1`, `used_ratio{namespace="pay",resource="sessions"} 1`,
			`used{namespace="pay",resource="watches"} 1`, `used{namespace="ads",resource="nodes"} 2`,
		} {
			if !strings.Contains(metrics, "coxswain_namespace_"+want+"\n") {
				t.Errorf("the metrics lack %s", want)
			}
		}
	})
}

func TestRejectedWritesAreCountedOnceAndDoNotFailStatus(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root, pay := withNamespaces(t, 1)
		ctx := t.Context()
		wantError(t, admin.NamespacesOf(root).Change(ctx, "pay", func(s *admin.NamespaceSpec) { s.Bytes = 1 }), nil)
		for _, ctx := range []context.Context{ctx, client.WithIdempotencyKey(ctx, "k")} {
			wantError(t, errorOf(pay.Set(ctx, "/", []byte("data"))), client.ErrQuotaExceeded)
		}
		wantError(t, admin.NamespacesOf(root).Change(ctx, "pay", func(s *admin.NamespaceSpec) { s.WriteRate = 1 }), nil)
		wantError(t, errorOf(pay.Set(ctx, "/", nil)), nil)
		wantError(t, errorOf(pay.Set(ctx, "/", nil)), client.ErrThrottled)
		time.Sleep(2 * time.Second) // virtual
		var metrics strings.Builder
		cluster.Server(0).WriteMetrics(&metrics)
		for _, want := range []string{`coxswain_refused_total{limit="quota"} 2`, `coxswain_refused_total{limit="allowance"} 0`} {
			if !strings.Contains(metrics.String(), want) {
				t.Errorf("the metrics lack %s", want)
			}
		}
		if status := cluster.Server(0).Cluster(ctx); len(status.Problems) > 0 || len(status.Notices) != 1 || !strings.Contains(status.Notices[0].What, "quota limit") {
			t.Errorf("problems %v, notices %v", status.Problems, status.Notices)
		}
	})
}

func TestNamespaceLimitsSpareHolders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, root, pay := withNamespaces(t, 1)
		ctx, queue := t.Context(), recipes.NewQueue(pay, "/queue")
		limit := func(f func(*admin.NamespaceSpec)) { wantError(t, admin.NamespacesOf(root).Change(ctx, "pay", f), nil) }
		wantError(t, errorOf(queue.Put(ctx, nil)), nil)
		delivery, err := queue.Take(ctx)
		wantError(t, cmp.Or(err, errorOf(pay.AddWatch(ctx, "/"))), nil)

		limit(func(s *admin.NamespaceSpec) { s.Watches = 1 })
		hold, err := recipes.NewLock(pay, "/locks/a").Acquire(ctx)
		wantError(t, err, nil)
		var watch *client.Watch
		wantError(t, errorOf(pay.Get(ctx, "/locks", client.WithWatch(&watch))), client.ErrTooMany)
		wantError(t, errorOf(pay.Get(ctx, hold.Path(), client.WithWatch(&watch))), nil)
		wantError(t, hold.Err(), nil)

		limit(func(s *admin.NamespaceSpec) { s.WriteRate = 1 })
		wantError(t, errorOf(pay.Multi(ctx, slices.Repeat([]client.Op{client.SetOp("/", nil)}, 1000)...)), nil)
		wantError(t, errorOf(delivery.Ack(ctx)), nil)
	})
}

// Each keyed read of a large node takes 1 MiB of the idempotency key table.
func TestBusyUsersLeaveIdempotencyKeysForOthers(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		cluster, root, _ := withNamespaces(t, 1)
		ctx := t.Context()
		keyed := func(c *client.Client, key string, op client.Op) error {
			return errorOf(c.Multi(client.WithIdempotencyKey(ctx, key), op))
		}
		for _, user := range []string{"pay", "ads"} {
			c, path := cluster.Client(t, as(user)), "/namespaces/"+user+"/big"
			created(t, c, path, strings.Repeat("x", 1<<20))
			var err error
			for i := 0; err == nil; i++ {
				err = keyed(c, fmt.Sprint(i), client.GetOp(path))
			}
			wantError(t, err, client.ErrThrottled, "idempotency keys", "user "+strconv.Quote(user))
			wantError(t, keyed(c, "0", client.GetOp(path)), nil)
			wantError(t, keyed(c, "release", client.DeleteOp(path)), nil)
		}
		wantError(t, keyed(root, "light", client.CreateOp("/light", nil)), nil)
	})
}

func TestWatchesSurviveReconnectOverLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root, pay := withNamespaces(t, 1)
		ctx := t.Context()
		var once *client.Watch
		persistent, err := pay.AddWatch(ctx, "/")
		wantError(t, cmp.Or(err, errorOf(pay.Get(ctx, "/", client.WithWatch(&once)))), nil)
		wantError(t, admin.NamespacesOf(root).Change(ctx, "pay", func(s *admin.NamespaceSpec) { s.Watches, s.Sessions = 1, 1 }), nil)
		cluster.CutClients(0)
		wantError(t, errorOf(pay.Set(ctx, "/", nil)), nil)
		if a, b := <-once.C(), <-persistent.C(); a.Type != client.EventDataChanged || b.Type != client.EventDataChanged {
			t.Errorf("events after the reconnect: %+v, %+v", a, b)
		}
	})
}

func TestZooKeeperSessionLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root, _ := withNamespaces(t, 1, func(c *server.Config) { c.ZooKeeperAddr = "127.0.0.1:0" })
		wantError(t, admin.NamespacesOf(root).Change(t.Context(), "pay", func(s *admin.NamespaceSpec) { s.Sessions = 2 }), nil)
		admitted := func(c *juteclient.Client) bool {
			wantError(t, errorOf(c.Connect(cluster.Server(0).ZooKeeperAddr())), nil)
			defer c.Cut()
			_, loginErr := c.Do(jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte("pay:pay:token")})
			response, err := c.Do(jute.Request{Op: jute.OpExists, Path: "/namespaces/pay"})
			return cmp.Or(loginErr, err) == nil && response.Code == jute.CodeOK
		}
		first, second := &juteclient.Client{Timeout: time.Minute, Dial: cluster.DialContext}, &juteclient.Client{Dial: cluster.DialContext}
		if got := []bool{admitted(first), admitted(second), admitted(first)}; !slices.Equal(got, []bool{true, false, true}) {
			t.Errorf("first, excess and resumed session admitted: %v", got)
		}
	})
}

func TestZooKeeperSessionListsNamespaceEphemeralsOnlyAfterLogin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, _, _ := withNamespaces(t, 1, func(c *server.Config) { c.ZooKeeperAddr = "127.0.0.1:0" })
		c := &juteclient.Client{Timeout: time.Minute, Dial: cluster.DialContext}
		connectAndSend := func(want jute.Code, requests ...jute.Request) {
			wantError(t, errorOf(c.Connect(cluster.Server(0).ZooKeeperAddr())), nil)
			defer c.Cut()
			for _, request := range requests {
				if response, err := c.Do(request); err != nil || response.Code != want {
					t.Fatalf("%v: %+v, %v; want %v", request.Op, response, err, want)
				}
			}
		}
		list := jute.Request{Op: jute.OpGetEphemerals, Path: "/"}
		connectAndSend(jute.CodeOK, jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte("pay:pay:token")},
			jute.Request{Op: jute.OpCreate, Path: "/namespaces/pay/lock", Mode: znode.ModeEphemeral, ACL: []jute.ACL{jute.OpenACL}}, list)
		connectAndSend(jute.CodeNoAuth, list)
	})
}

func metricsOf(s *server.Server) string {
	var text strings.Builder
	s.WriteMetrics(&text)
	return text.String()
}

// TestSchedulingSpansServers checks that a light writer makes another server hold a busy tenant's
// writes, and that those still apply exactly once across a lost reply.
func TestSchedulingSpansServers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, _, _ := withNamespaces(t, 2)
		ctx := t.Context()
		on := func(i int) func(*client.Config) { return func(c *client.Config) { c.Servers = c.Servers[i : i+1] } }
		busy, light := cluster.Client(t, as("ads"), on(0)), cluster.Client(t, as("pay"), on(1))
		writes := int64(0)
		round := func() {
			var writers sync.WaitGroup
			for range 1000 {
				writes++
				writers.Go(func() {
					if _, err := busy.Set(ctx, "/namespaces/ads", nil); err != nil {
						t.Error(err)
					}
				})
			}
			writers.Wait()
		}
		counter := func() string {
			return regexp.MustCompile(`coxswain_writes_held_total \d+`).FindString(metricsOf(cluster.Server(0)))
		}
		round() // until now the administrator was the busiest writer
		before := counter()
		held := func() bool { return counter() != before }
		if round(); held() {
			t.Error("a lone tenant was held back")
		}
		for ; !held(); round() {
			if wantError(t, errorOf(light.Set(ctx, "/namespaces/pay", nil)), nil); writes > 100_000 {
				t.Fatal("the busy tenant was never held back")
			}
		}
		cluster.DropReply(busy.Session().ID)
		round()
		if n, err := busy.Get(ctx, "/namespaces/ads"); n.Stat.Version != writes {
			t.Errorf("%d of %d writes were applied, %v", n.Stat.Version, writes, err)
		}
	})
}

// TestManyNamespacesStayBounded measures the process's heap, so it does not run in parallel.
func TestManyNamespacesStayBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := 1000
		if testing.Short() {
			n = 260 // more than one page
		}
		cluster, root := withUsers(t, 1, nil)
		heap := func() int {
			var stats runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&stats)
			return int(stats.HeapAlloc)
		}
		ctx, before := t.Context(), heap()
		for i := range n { // before the users, which each creation reads
			wantError(t, admin.NamespacesOf(root).Create(ctx, namespaceSpec(fmt.Sprint("team-", i))), nil)
		}
		for i := range n {
			name := fmt.Sprint("team-", i)
			addUser(t, root, name, name)
			config := client.Config{Servers: []string{cluster.Server(0).ClientAddr()}, DialContext: cluster.DialContext}
			as(name)(&config)
			c, err := client.Dial(ctx, config)
			wantError(t, err, nil)
			created(t, c, access.NamespacePath(name)+"/x", "")
			wantError(t, c.Close(ctx), nil)
		}
		each, metrics := (heap()-before)/n, metricsOf(cluster.Server(0))
		series := strings.Count(metrics, `{namespace="`)
		t.Logf("%d namespaces: %d metric series, %d heap bytes each", n, series, each)
		rest := fmt.Sprintf(`coxswain_namespace_used{namespace="_other",resource="nodes"} %d`, 2*(n-tenant.LabelsMax))
		if series != 31*(tenant.LabelsMax+1) || each > 64<<10 || !strings.Contains(metrics, rest) {
			t.Errorf("metrics or memory are unbounded, or %s is missing", rest)
		}
		if all, err := root.Namespaces(ctx); len(all) != n {
			t.Errorf("listed %d namespaces, %v", len(all), err)
		}
	})
}

func TestRotateToken(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root, pay := withNamespaces(t, 1)
		ctx := t.Context()
		logIn := func(token client.Secret) error {
			return cluster.Server(0).CheckLogin(&net.TCPAddr{IP: net.IPv6loopback}, nil, "pay", token.Reveal())
		}
		wantError(t, errorOf(cluster.Client(t).RotateToken(ctx, "t", time.Hour, 0)), client.ErrNoAuth)
		wantError(t, errorOf(pay.RotateToken(ctx, "other", time.Hour, 0)), client.ErrNoAuth)
		wantError(t, errorOf(pay.RotateToken(ctx, "", 2*client.TokenLifetimeDefault, 0)), client.ErrBadArguments)
		with := func(token client.Secret) *client.Client {
			return cluster.Client(t, func(c *client.Config) { c.Token = token })
		}
		first, err := pay.RotateToken(ctx, "", time.Hour, time.Hour)
		wantError(t, cmp.Or(err, logIn(first), logIn(client.NewSecret("pay:token"))), nil)
		wantError(t, errorOf(pay.RotateToken(ctx, "", time.Hour, 0)), client.ErrNoAuth, "already rotated")
		second, err := with(first).RotateToken(ctx, "", 2*time.Hour, 0)
		wantError(t, cmp.Or(err, logIn(second)), nil)
		wantError(t, logIn(first), client.ErrAuthFailed)
		wantError(t, logIn(client.NewSecret("pay:token")), client.ErrAuthFailed)

		wantError(t, admin.UsersOf(root).Put(ctx, "pay"), nil)
		third, err := with(second).RotateToken(ctx, "t", 100*time.Hour, time.Hour)
		wantError(t, err, nil)
		user, err := admin.UsersOf(root).Get(ctx, "pay")
		wantError(t, err, nil)
		if left := time.Until(time.UnixMilli(user.Tokens[1].EndMS)); left < time.Hour || left > 2*time.Hour {
			t.Errorf("the token lasts %v; only the rotation as a member should have extended it", left)
		}
		wantError(t, admin.UsersOf(root).DeleteToken(ctx, "pay", "t"), nil)
		wantError(t, logIn(second), client.ErrAuthFailed)
		wantError(t, logIn(third), client.ErrAuthFailed)
	})
}

func TestRotateTokenReturnsSecretOfUnacknowledgedWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, _, pay := withNamespaces(t, 1)
		ctx, cancel := context.WithCancel(t.Context())
		dropped := cluster.DropReply(pay.Session().ID)
		go func() {
			<-dropped
			cancel()
		}()
		token, _ := pay.RotateToken(ctx, "", time.Hour, time.Hour) // the retransmission may beat cancel
		wantError(t, errorOf(cluster.Client(t, func(c *client.Config) { c.Token = token }).Namespace(t.Context(), "pay")), nil)
	})
}

func TestTokenLoginRotatesOnlyItself(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, super := t.Context(), filepath.Join(t.TempDir(), "super")
		wantError(t, os.WriteFile(super, []byte("root:first"), 0o600), nil)
		cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
		users := admin.UsersOf(cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("first") }))
		wantError(t, cmp.Or(users.Put(ctx, "app"), errorOf(users.NewToken(ctx, "app", "other", time.Hour))), nil)
		token, err := users.NewToken(ctx, "app", "own", time.Hour)
		wantError(t, err, nil)
		app := cluster.Client(t, func(c *client.Config) { c.Token = token })

		wantError(t, errorOf(app.RotateToken(ctx, "other", time.Hour, 0)), client.ErrNoAuth, "can only rotate itself")

		// A replaced secret that outlived its successor could rotate again.
		wantError(t, errorOf(app.RotateToken(ctx, "", 10*time.Minute, time.Hour)), nil)
		user, err := users.Get(ctx, "app")
		if wantError(t, err, nil); user.Tokens[1].EndMS > user.Tokens[2].EndMS {
			t.Errorf("tokens after the rotation: %+v", user.Tokens)
		}
	})
}

// Clients acknowledge a large outcome with their next write, or once they are idle.
func TestRetainedOutcomesThrottleOnlyLargeResults(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root, pay := withNamespaces(t, 1)
		ctx := t.Context()
		wantError(t, admin.NamespacesOf(root).Change(ctx, "pay", func(s *admin.NamespaceSpec) { s.Bytes = 2 << 20 }), nil)
		created(t, pay, "/big", strings.Repeat("x", 1<<20))
		for range 5 {
			_, _ = cluster.Client(t, as("pay")).Multi(ctx, client.GetOp("/namespaces/pay/big"))
		}
		wantError(t, errorOf(pay.Multi(ctx, client.GetOp("/big"))), client.ErrThrottled, "namespace pay", "unacknowledged")
		var pipeline sync.WaitGroup
		for i := range 100 {
			pipeline.Go(func() {
				if _, err := pay.Multi(ctx, client.CreateOp(fmt.Sprint("/", i), nil)); err != nil {
					t.Error(err)
				}
			})
		}
		pipeline.Wait()
		time.Sleep(10 * time.Second) // virtual
		wantError(t, errorOf(pay.Multi(ctx, client.GetOp("/big"))), nil)
	})
}

func TestQuotasShowANamespacesOverhead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, _, pay := withNamespaces(t, 1)
		wantError(t, errorOf(pay.Set(client.WithIdempotencyKey(t.Context(), "k"), "/", nil)), nil)
		quotas, err := pay.Quotas(t.Context(), "/")
		wantError(t, err, nil)
		if q := quotas[0]; q.Sessions.Used == 0 || q.Keys.Used == 0 || q.Outcomes.Limit == 0 || q.Keys.Limit != 2*q.Outcomes.Limit || q.UserKeys.Used != q.Keys.Used {
			t.Errorf("got %+v", q)
		}
	})
}

func TestDialChecksNamespaceVariable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // not bubble.Test, because Setenv forbids parallel tests
		cluster, root, _ := withNamespaces(t, 1)
		for name, want := range map[string]error{"pay": nil, "ads": client.ErrNoAuth, "typo": client.ErrNoNode} {
			t.Setenv("COX_NAMESPACE", name)
			for _, level := range []client.Level{client.Linearizable, client.Stale} {
				config := client.Config{Servers: cluster.Addrs(), DialContext: cluster.DialContext, Level: level}
				as("pay")(&config)
				config.Name = "checked"
				c, err := client.Dial(t.Context(), config)
				wantError(t, err, want)
				if err == nil {
					wantError(t, c.Close(t.Context()), nil)
				}
			}
		}
		for s, err := range root.Sessions(t.Context()) {
			wantError(t, err, nil)
			if s.Name == "checked" {
				t.Errorf("session left open: %+v", s)
			}
		}
	})
}

func TestNamespaceAliasRejectsRequestsUntilNamespaceIsChosen(t *testing.T) {
	t.Setenv("COXSWAIN_NAMESPACE", "pay")
	synctest.Test(t, func(t *testing.T) { // not bubble.Test, because Setenv forbids parallel tests
		ctx := t.Context()
		cluster, _, _ := withNamespaces(t, 1)
		for _, choose := range []func(*client.Client) (*client.Client, error){
			func(c *client.Client) (*client.Client, error) { return c.Namespace(ctx, "pay") },
			func(c *client.Client) (*client.Client, error) { return c.Chroot("/namespaces/pay") },
			nil,
		} {
			config := client.Config{Servers: cluster.Addrs(), DialContext: cluster.DialContext}
			as("pay")(&config)
			c, err := client.Dial(ctx, config)
			wantError(t, err, nil)
			wantError(t, c.Ping(ctx), nil)
			wantError(t, errorOf(c.Get(ctx, "/")), client.ErrBadArguments, "set COX_NAMESPACE=pay")
			wantError(t, errorOf(c.Register(ctx, "/a", nil)), client.ErrBadArguments, "set COX_NAMESPACE=pay")
			if choose != nil {
				view, err := choose(c)
				wantError(t, err, nil)
				wantError(t, errorOf(view.Get(ctx, "/")), nil)
			}
			wantError(t, c.Close(ctx), nil)
		}
	})
}
