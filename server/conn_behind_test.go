package server_test

import (
	"context"
	"errors"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/wire"
)

// A laggingCluster has a follower that can be kept exactly one transaction behind.
type laggingCluster struct {
	*faultyCluster
	follower       int
	writer, reader *client.Client // connected to the leader and to the follower
}

func startLagging(t *testing.T) *laggingCluster {
	c := &laggingCluster{faultyCluster: startFaulty(t, 3)}
	c.follower = (c.Leader() + 1) % 3
	c.writer, c.reader = c.Client(t, c.only(c.Leader())), c.Client(t, c.only(c.follower))
	if _, _, err := c.writer.Create(t.Context(), "/a", nil); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *laggingCluster) only(i int) func(*client.Config) {
	return func(cfg *client.Config) { cfg.Servers = c.Addrs()[i : i+1] }
}

// whileBehind commits a write that the follower does not apply yet, and calls request with its zxid.
// It reports whether request returned only after the follower had caught up.
func (c *laggingCluster) whileBehind(request func(missing client.Zxid)) (waited bool) {
	if err := c.reader.Sync(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	c.breakOperation(c.follower, applying)
	stat, err := c.writer.Set(c.t.Context(), "/a", nil)
	if err != nil {
		c.t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		request(stat.Mzxid)
	}()
	select {
	case <-done:
	case <-time.After(50 * time.Millisecond): // many round trips
		waited = true
	}
	c.repair()
	<-done
	return waited
}

func firstError[T any](all iter.Seq2[T, error]) error {
	for _, err := range all {
		if err != nil {
			return err
		}
	}
	return nil
}

func readsOf(ctx context.Context, c *client.Client) map[string]func(...client.ReadOption) error {
	return map[string]func(...client.ReadOption) error{
		"Get":         func(o ...client.ReadOption) error { _, err := c.Get(ctx, "/a", o...); return err },
		"Exists":      func(o ...client.ReadOption) error { _, _, err := c.Exists(ctx, "/a", o...); return err },
		"Children":    func(o ...client.ReadOption) error { _, _, err := c.Children(ctx, "/", o...); return err },
		"ACL":         func(o ...client.ReadOption) error { _, _, err := c.ACL(ctx, "/a", o...); return err },
		"Descendants": func(o ...client.ReadOption) error { _, err := c.Descendants(ctx, "/", o...); return err },
		"Ephemerals":  func(o ...client.ReadOption) error { _, err := c.Ephemerals(ctx, "/", o...); return err },
		"Quotas":      func(o ...client.ReadOption) error { _, err := c.Quotas(ctx, "/", o...); return err },
		"Mirrors":     func(o ...client.ReadOption) error { _, err := plumbing.Mirrors(ctx, c, "/", o...); return err },
		"Namespaces":  func(o ...client.ReadOption) error { _, err := c.Namespaces(ctx, o...); return err },
		"Usage":       func(o ...client.ReadOption) error { _, err := c.Usage(ctx, o...); return err },
		"List":        func(o ...client.ReadOption) error { return firstError(c.List(ctx, "/", o...)) },
		"Find": func(o ...client.ReadOption) error {
			return firstError(plumbing.Find(ctx, c, "/", wire.FindTransient, o...))
		},
		"Sessions": func(o ...client.ReadOption) error { return firstError(c.Sessions(ctx, o...)) },
		"MultiRead": func(o ...client.ReadOption) error {
			_, _, err := c.MultiRead(ctx, []client.ReadOp{client.GetOf("/a")}, o...)
			return err
		},
	}
}

func TestReadLevelsOnFollowerOneTransactionBehind(t *testing.T) {
	atLevel := func(level client.Level) func(client.Zxid) client.ReadOption {
		return func(client.Zxid) client.ReadOption { return client.AtLevel(level) }
	}
	for name, tc := range map[string]struct {
		option func(missing client.Zxid) client.ReadOption
		waits  bool // and then reflects the missing transaction
		err    error
	}{
		"session":                      {option: atLevel(client.Session)},
		"linearizable":                 {option: atLevel(client.Linearizable), waits: true},
		"at least the applied zxid":    {option: func(z client.Zxid) client.ReadOption { return client.AtLeast(z - 1) }},
		"at least the missing zxid":    {option: client.AtLeast, waits: true},
		"at least an uncommitted zxid": {func(z client.Zxid) client.ReadOption { return client.AtLeast(z + 1) }, true, client.ErrNotReached},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			c := startLagging(t)
			for kind, read := range readsOf(t.Context(), c.reader) {
				waited := c.whileBehind(func(missing client.Zxid) {
					var got client.Zxid
					err := read(tc.option(missing), client.WithZxid(&got))
					if !errors.Is(err, tc.err) || err == nil && (got >= missing) != tc.waits {
						t.Errorf("%s was served at zxid %v while %v was missing: %v", kind, got, missing, err)
					}
				})
				if waited != tc.waits {
					t.Errorf("%s waited: %t", kind, waited)
				}
			}
		})
	}
}

func TestSyncWaitsForFollowerOneTransactionBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startLagging(t)
		c.whileBehind(func(missing client.Zxid) {
			err := c.reader.Sync(t.Context())
			node, readErr := c.reader.Get(t.Context(), "/a", client.AtLevel(client.Session))
			if err != nil || readErr != nil || node.Stat.Mzxid != missing {
				t.Errorf("read zxid %v, want %v: %v, %v", node.Stat.Mzxid, missing, err, readErr)
			}
		})
	})
}

func TestZooKeeperSyncWaitsForFollowerOneTransactionBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startLagging(t)
		follower := c.Server(c.follower)
		var z juteclient.Client
		if _, err := z.ConnectOn(server.Dial(t, follower, follower.ZooKeeperAddr())); err != nil {
			t.Fatal(err)
		}
		c.whileBehind(func(missing client.Zxid) {
			_, err := z.Do(jute.Request{Op: jute.OpSync, Path: "/"})
			reply, readErr := z.Do(jute.Request{Op: jute.OpExists, Path: "/a"})
			if err != nil || readErr != nil || reply.Stat.Mzxid != missing {
				t.Errorf("got %+v, want zxid %v: %v, %v", reply, missing, err, readErr)
			}
		})
	})
}

func TestWatchResumesOnFollowerOneTransactionBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startLagging(t)
		for _, before := range []client.Zxid{0, 1} {
			var w *client.PersistentWatch
			var since client.Zxid
			var err error
			c.whileBehind(func(missing client.Zxid) {
				since = missing - before
				w, err = c.reader.AddWatch(t.Context(), "/a", client.Since(since))
			})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.writer.Set(t.Context(), "/a", nil); err != nil {
				t.Fatal(err)
			}
			if e := <-w.C(); e.Zxid != since+1 || e.Type == client.EventGap {
				t.Errorf("the first event after zxid %v is %+v", since, e)
			}
			w.Close()
			synctest.Wait()
		}
	})
}

// A client that moves to the follower must neither be rejected nor read an older state.
func TestSessionMovesToFollowerOneTransactionBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startLagging(t)
		c.whileBehind(func(missing client.Zxid) {
			handover, err := c.writer.Export(t.Context())
			if err != nil {
				t.Error(err)
				return
			}
			moved := c.Client(t, c.only(c.follower), func(cfg *client.Config) { cfg.Handover = handover })
			node, err := moved.Get(t.Context(), "/a", client.AtLevel(client.Session))
			if err != nil || node.Stat.Mzxid != missing {
				t.Errorf("read zxid %v, want %v: %v", node.Stat.Mzxid, missing, err)
			}
		})
	})
}
