package servertest_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
)

// Waiters queue, and then a teammate takes every watch and write that becomes available.
func TestWaitersFinishBesideALeak(t *testing.T) {
	for name, acquire := range map[string]func(context.Context, *client.Client) (*recipes.Hold, error){
		"lock": func(ctx context.Context, c *client.Client) (*recipes.Hold, error) {
			return recipes.NewLock(c, "/l", recipes.LockDelay(time.Second)).Acquire(ctx)
		},
		"semaphore": func(ctx context.Context, c *client.Client) (*recipes.Hold, error) {
			return recipes.NewSemaphore(c, "/s", 1).Acquire(ctx, 1)
		},
		"queue": func(ctx context.Context, c *client.Client) (*recipes.Hold, error) {
			d, err := recipes.NewQueue(c, "/q").Take(ctx)
			if err != nil {
				return nil, err
			}
			return d.Hold, nil
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			cluster, root, pay := withNamespaces(t, 1)
			var running sync.WaitGroup
			defer running.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			member := func() *client.Client {
				c, err := cluster.Client(t, as("pay")).Namespace(ctx, "pay")
				wantError(t, err, nil)
				return c
			}
			holder, results := member(), make(chan error, 5)
			wantError(t, cmp.Or(errorOf(recipes.NewQueue(pay, "/q").Put(ctx, nil)), errorOf(acquire(ctx, holder))), nil)
			for range cap(results) {
				c := member()
				running.Go(func() {
					hold, err := acquire(ctx, c)
					if err == nil {
						err = hold.Release(ctx)
					}
					results <- err
				})
			}
			time.Sleep(time.Second) // virtual
			wantError(t, errorOf(pay.AddWatch(ctx, "/leak")), nil)
			wantError(t, admin.NamespacesOf(root).Change(ctx, "pay", func(s *admin.NamespaceSpec) { s.Watches, s.WriteRate = 1, 2 }), nil)
			running.Go(func() {
				for ctx.Err() == nil {
					_, _ = pay.Set(ctx, "/", nil)
					time.Sleep(3 * time.Millisecond) // virtual
				}
			})
			time.Sleep(time.Second) // virtual
			wantError(t, holder.Close(ctx), nil)
			for range cap(results) {
				wantError(t, <-results, nil)
			}
		})
	}
}

func TestKazooSemaphoreWaitsAtTheWatchLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, root, pay := withNamespaces(t, 1)
		ctx := t.Context()
		wantError(t, errorOf(pay.AddWatch(ctx, "/leak")), nil)
		wantError(t, admin.NamespacesOf(root).Change(ctx, "pay", func(s *admin.NamespaceSpec) { s.Watches = 1 }), nil)
		wantError(t, errorOf(pay.AddWatch(ctx, "/s")), client.ErrTooMany)
		created(t, pay, "/s-__lock__/id__lock__", "", client.Ephemeral(), client.Sequential())
		wantError(t, errorOf(pay.AddWatch(ctx, "/s")), nil)
	})
}

// A contender sets and fires watches at random. It can replace what has fired, but never exceeds
// its headroom.
func TestWatchHeadroomIsBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const admitted, headroom = 3, 4
		_, root, pay := withNamespaces(t, 1)
		ctx, random := t.Context(), rand.New(rand.NewPCG(1, 2))
		var watched []string
		watch := func(path string) error {
			var w *client.Watch
			_, _, err := pay.Exists(ctx, path, client.WithWatch(&w))
			if err == nil {
				watched = append(watched, path)
			}
			return err
		}
		for i := range admitted {
			wantError(t, watch(fmt.Sprint("/first", i)), nil)
		}
		wantError(t, admin.NamespacesOf(root).Change(ctx, "pay", func(s *admin.NamespaceSpec) { s.Watches = 1 }), nil)
		created(t, pay, "/l/lock-", "", client.Ephemeral(), client.Sequential())
		for i := range 100 {
			switch unrelated := fmt.Sprint("/other", i); random.IntN(3) {
			case 0:
				wantError(t, watch(unrelated), client.ErrTooMany)
			case 1:
				_ = watch(fmt.Sprint("/l/", i))
			default:
				created(t, pay, watched[0], "")
				watched = watched[1:]
				wantError(t, watch(unrelated), nil)
			}
		}
		if len(watched) != admitted+headroom {
			t.Errorf("the client has %d watches, want %d", len(watched), admitted+headroom)
		}
	})
}

func TestLaterStepsMeetAWriteRate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, root, pay := withNamespaces(t, 1)
		wantError(t, admin.NamespacesOf(root).Change(t.Context(), "pay", func(s *admin.NamespaceSpec) { s.WriteRate = 5 }), nil)
		var err error
		for i := 0; i < 12 && err == nil; i++ {
			_, _, err = pay.Create(t.Context(), fmt.Sprint("/", i, "/claim"), nil, client.Ephemeral(), client.Parents())
		}
		wantError(t, err, client.ErrThrottled)
	})
}

func TestZooKeeperSessionLogsInAgainAtUserLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, _, _ := withNamespaces(t, 1, func(c *server.Config) { c.ZooKeeperAddr, c.SessionsPerUserMax = "127.0.0.1:0", 2 })
		c := &juteclient.Client{Timeout: time.Minute, Dial: cluster.DialContext}
		for _, displaced := range []bool{false, true} {
			wantError(t, errorOf(c.Connect(cluster.Server(0).ZooKeeperAddr())), nil)
			if displaced {
				cluster.Client(t, as("pay"))
			}
			wantError(t, errorOf(c.Do(jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte("pay:pay:token")})), nil)
			if response, err := c.Do(jute.Request{Op: jute.OpExists, Path: "/namespaces/pay"}); err != nil || response.Code != jute.CodeOK {
				t.Fatalf("displaced %t: %v, %v", displaced, response, err)
			}
			c.Cut()
		}
	})
}

// logLines passes on what a log handler writes.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// It replaces the default logger, and so does not run in parallel.
func TestPersistentRejectionsAreLogged(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	synctest.Test(t, func(t *testing.T) {
		lines := make(logLines, 100)
		slog.SetDefault(slog.New(slog.NewTextHandler(lines, nil)))
		wantWarning := func(op, cause string) {
			t.Helper()
			time.Sleep(15 * time.Second) // virtual
			var found []string
			for len(lines) > 0 {
				if line := <-lines; strings.Contains(line, "op="+op) {
					found = append(found, line)
				}
			}
			if len(found) != 1 || !strings.Contains(found[0], cause) {
				t.Fatalf("warnings about %s: %q, want one with %q", op, found, cause)
			}
		}
		cluster, root, _ := withNamespaces(t, 1)
		ctx := t.Context()
		c := cluster.Client(t, as("pay"), func(c *client.Config) { c.Renew = true })

		created(t, root, "/work/locks", "", client.Ephemeral()) // it can have no children
		member, err := recipes.NewPartitioner(c, "/work", []string{"a"}).Join(ctx, "worker")
		wantError(t, err, nil)
		wantWarning("assign", "/work/locks")
		wantError(t, cmp.Or(member.Err(), root.Delete(ctx, "/work/locks")), nil)
		wantError(t, cmp.Or((<-member.C()).Release(ctx), member.Close(ctx)), nil)

		created(t, root, "/group", "")
		wantError(t, errorOf(c.Register(ctx, "/group/me", nil)), nil)
		limit := func(n int64) error {
			return admin.NamespacesOf(root).Change(ctx, "pay", func(s *admin.NamespaceSpec) { s.Sessions = n })
		}
		wantError(t, cmp.Or(limit(1), root.KillSession(ctx, c.Session().ID)), nil)
		wantWarning("reconnect", "session limit")
		wantError(t, cmp.Or(root.Delete(ctx, "/group"), limit(0)), nil)
		wantWarning("register", "/group/me")
	})
}
