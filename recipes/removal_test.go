package recipes_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

// All sleeps in this file are on virtual time.

type releasable interface{ Release(context.Context) error }

type acquireFunc func(ctx context.Context, c *client.Client, path string) (releasable, error)

func lockWith(options ...recipes.LockOption) acquireFunc {
	return func(ctx context.Context, c *client.Client, path string) (releasable, error) {
		return recipes.NewLock(c, path, options...).Acquire(ctx)
	}
}

// contentions lists ways to wait. Each waits for a holder that used block, or else acquire too.
var contentions = []struct {
	name           string
	acquire, block acquireFunc
}{
	{name: "lock", acquire: lockWith()},
	{name: "delayed", acquire: lockWith(recipes.LockDelay(time.Second))},
	{name: "compatible", acquire: lockWith(recipes.CompatibleWith(recipes.Kazoo))},
	{name: "read", block: lockWith(), acquire: func(ctx context.Context, c *client.Client, path string) (releasable, error) {
		return recipes.NewRWLock(c, path).Read(ctx)
	}},
	{name: "election", acquire: func(ctx context.Context, c *client.Client, path string) (releasable, error) {
		return recipes.NewElection(c, path).Campaign(ctx, nil)
	}},
	{name: "semaphore", acquire: func(ctx context.Context, c *client.Client, path string) (releasable, error) {
		return recipes.NewSemaphore(c, path, 1).Acquire(ctx, 1)
	}},
	{name: "take", acquire: func(ctx context.Context, c *client.Client, path string) (releasable, error) {
		return recipes.NewQueue(c, path).Take(ctx)
	}},
}

// tripwire calls trip in place of sending the request at which left reaches zero.
type tripwire struct {
	net.Conn
	left *atomic.Int64
	trip func(conn net.Conn, send func())
}

func (w tripwire) Write(p []byte) (n int, err error) {
	send := func() { n, err = w.Conn.Write(p) }
	for frames := wire.NewFrameReader(bytes.NewReader(p), wire.FrameMax); ; {
		body, end := frames.Next()
		if end != nil {
			send()
			return n, err
		}
		var request wire.Request
		if wire.DecodeRequest(body, &request) == nil && request.Kind != wire.Ping && w.left.Add(-1) == 0 {
			n, err = 0, net.ErrClosed
			w.trip(w.Conn, send)
			return n, err
		}
	}
}

// securedCluster has an administrator, and a user whose role covers /app.
type securedCluster struct {
	*servertest.Cluster
	t     *testing.T
	root  *client.Client
	token client.Secret
}

func startSecured(t *testing.T) *securedCluster {
	super := filepath.Join(t.TempDir(), "super")
	must(t, os.WriteFile(super, []byte("root:rootpass\n"), 0o600))
	s := &securedCluster{t: t}
	s.Cluster = servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = super })
	s.root = s.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("rootpass") })
	s.grant("/app")
	must(t, admin.UsersOf(s.root).Put(t.Context(), "app", "app"))
	var err error
	s.token, err = admin.UsersOf(s.root).NewToken(t.Context(), "app", "t", 24*time.Hour)
	must(t, errors.Join(err, admin.Require(t.Context(), s.root, true)))
	return s
}

func (s *securedCluster) grant(path string) {
	if err := admin.RolesOf(s.root).Put(s.t.Context(), "app", access.Grant{Perms: access.All, Pattern: path}); err != nil {
		s.t.Error(err)
	}
}

func TestFailedRequestsLeaveNoNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, random := startSecured(t), rand.New(rand.NewPCG(16, 144))
		var left atomic.Int64
		var fault atomic.Value
		var denied atomic.Bool
		c := s.Client(t, func(c *client.Config) { c.Token = s.token }, wrapConns(func(conn net.Conn) net.Conn {
			return tripwire{conn, &left, func(conn net.Conn, send func()) {
				switch fault.Load() {
				case "denial":
					s.grant("/other")
					denied.Store(true)
					send()
				case "lost response":
					send()
					fallthrough
				default:
					conn.Close()
				}
			}}
		}))
		session, cases := c.Session().ID, 0
		owned := func() []string {
			nodes, err := s.root.EphemeralsOf(t.Context(), session, "/")
			must(t, err)
			return nodes
		}
		for _, way := range contentions {
			for _, kind := range []string{"lost request", "lost response", "denial"} {
				for _, givesUp := range []bool{false, true} {
					fault.Store(kind)
					for nth, tripped := int64(1), true; tripped; nth++ {
						cases++
						path, name := fmt.Sprint("/app/", cases), fmt.Sprintf("%s, %s at request %d, gives up: %t", way.name, kind, nth, givesUp)
						if way.name == "take" {
							_, err := recipes.NewQueue(s.root, path).Put(t.Context(), nil)
							must(t, err)
						}
						block := way.block
						if block == nil {
							block = way.acquire
						}
						blocker, err := block(t.Context(), s.root, path)
						must(t, err)

						left.Store(nth)
						ctx, cancel := context.WithCancel(t.Context())
						var user sync.WaitGroup
						user.Go(func() {
							held, err := way.acquire(ctx, c, path)
							if err == nil {
								err = held.Release(t.Context())
							}
							if err != nil && !errors.Is(err, context.Canceled) && kind != "denial" {
								t.Errorf("%s: %v", name, err)
							}
						})
						time.Sleep(time.Duration(20+random.IntN(100)) * time.Millisecond)
						if givesUp {
							cancel()
						}
						must(t, blocker.Release(t.Context()))
						giveUp := time.AfterFunc(3*time.Second, cancel) // a denial hides the release
						user.Wait()
						giveUp.Stop()
						cancel()
						time.Sleep(300 * time.Millisecond)
						tripped = left.Swap(-1) <= 0

						if denied.Swap(false) {
							if nodes := owned(); len(nodes) > 0 {
								t.Errorf("%s: left without permission: %v", name, nodes)
							}
							s.grant("/app")
						}
						for waited := time.Now(); len(owned()) > 0; time.Sleep(200 * time.Millisecond) {
							if time.Since(waited) > 10*time.Second {
								t.Fatalf("%s: left: %v", name, owned())
							}
						}
					}
				}
			}
		}
		if c.Session().ID != session {
			t.Error("the session was replaced")
		}
		t.Log(cases, "cases")
	})
}

// The session survives the outage, so the holder's unguarded writes still succeed.
func TestLostHoldKeepsLockUntilReleased(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		c, other := cluster.Client(t), cluster.Client(t)
		lost := acquire(t, recipes.NewLock(c, "/lock"))
		cluster.Stop(0)
		done(t, "the loss", lost.Context().Done())
		cluster.Run(0)
		ctx, cancel := context.WithTimeout(t.Context(), 10*c.Session().Timeout)
		defer cancel()
		if _, err := recipes.NewLock(other, "/lock").Acquire(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Acquire before the release: %v, want a timeout", err)
		}
		release(t, lost)
		release(t, acquire(t, recipes.NewLock(other, "/lock")))
	})
}

func TestSessionIsRenewedOnlyIfNothingIsLost(t *testing.T) {
	ctx := context.Background()
	create := func(c *client.Client) error {
		_, _, err := c.Create(ctx, "/node", nil, client.Ephemeral())
		return err
	}
	take := func(t *testing.T, c *client.Client) *recipes.Delivery {
		q := recipes.NewQueue(c, "/queue")
		_, err := q.Put(ctx, nil)
		must(t, err)
		job, err := q.Take(ctx)
		must(t, err)
		return job
	}
	for name, test := range map[string]struct {
		use    func(*testing.T, *client.Client)
		renews bool
	}{
		"nothing": {func(*testing.T, *client.Client) {}, true},
		"registration": {func(t *testing.T, c *client.Client) {
			_, err := c.Register(ctx, "/node", nil)
			must(t, err)
		}, true},
		"node":         {func(t *testing.T, c *client.Client) { must(t, create(c)) }, false},
		"deleted node": {func(t *testing.T, c *client.Client) { must(t, errors.Join(create(c), c.Delete(ctx, "/node"))) }, true},
		"rejected delete": {func(t *testing.T, c *client.Client) {
			must(t, create(c))
			_ = c.Delete(ctx, "/node", client.IfCzxid(1<<40))
			_, _ = c.Multi(ctx, client.DeleteOp("/node"), client.DeleteOp("/node"))
		}, false},
		"abandoned create": {func(t *testing.T, c *client.Client) {
			brief, cancel := context.WithTimeout(ctx, time.Microsecond)
			defer cancel()
			if _, err := c.Txn(brief, client.If(client.CheckOp("/absent")).Else(client.CreateOp("/node", nil, client.Ephemeral()))); err == nil {
				t.Fatal("the create was not abandoned")
			}
			must(t, c.Sync(ctx))
		}, false},
		"pending create": {func(t *testing.T, c *client.Client) {
			brief, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			cluster, _ := virtual.Load(t)
			cluster.(*servertest.Cluster).HoldSession(c.Session().ID)
			if _, _, err := c.Create(brief, "/node", nil, client.Ephemeral()); err == nil {
				t.Fatal("the create has a response")
			}
		}, false},
		"lock":          {func(t *testing.T, c *client.Client) { acquire(t, recipes.NewLock(c, "/lock")) }, false},
		"released lock": {func(t *testing.T, c *client.Client) { release(t, acquire(t, recipes.NewLock(c, "/lock"))) }, true},
		"left barrier": {func(t *testing.T, c *client.Client) {
			attendance, err := recipes.NewDoubleBarrier(c, "/barrier", 1).Enter(ctx)
			must(t, err)
			must(t, attendance.Leave(ctx))
		}, true},
		"job": {func(t *testing.T, c *client.Client) { take(t, c) }, false},
		"acknowledged job": {func(t *testing.T, c *client.Client) {
			_, err := take(t, c).Ack(ctx)
			must(t, err)
		}, true},
		"idle worker": {func(t *testing.T, c *client.Client) {
			var worker sync.WaitGroup
			t.Cleanup(worker.Wait)
			worker.Go(func() {
				must(t, recipes.NewQueue(c, "/queue").Consume(t.Context(), func(context.Context, *recipes.Delivery) error { return nil }, recipes.WorkerOptions{}))
			})
			time.Sleep(time.Second)
		}, true},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			cluster := servertest.StartVirtual(t, 1)
			virtual.Store(t, cluster)
			defer virtual.Delete(t)
			c := cluster.Client(t)
			id := c.Session().ID
			test.use(t, c)
			cluster.ExpireSession(id)
			cluster.ReleaseSession(id)
			time.Sleep(5 * time.Second)
			if _, _, err := c.Create(ctx, "/unguarded", nil); (err == nil) != test.renews {
				t.Errorf("a write after the expiry: %v; want renewal: %t", err, test.renews)
			}
		})
	}
}
