package server_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestMoveIsUndoneIfWatchesAreRejected(t *testing.T) {
	for _, persistent := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			cluster := servertest.StartVirtual(t, 3, func(c *server.Config) {
				if c.ID == 1 {
					c.WatchesPerConnectionMax = 2
				}
			})
			prefer := func(c *client.Config) { c.Preferred = cluster.Addrs()[:1] }
			cluster.RefuseClients(0)
			c, light := cluster.Client(t, prefer), cluster.Client(t, prefer)
			watchOnce(t, light, "/absent")
			first := c.Session().Server
			_, changed := c.State()
			var watches []interface{ C() <-chan client.Event }
			for i := range 3 {
				if path := fmt.Sprint("/", i); persistent {
					w, err := c.AddWatch(t.Context(), path)
					if err != nil {
						t.Fatal(err)
					}
					watches = append(watches, w)
				} else {
					watches = append(watches, watchOnce(t, c, path)[0])
				}
			}
			cluster.AdmitClients(0)
			time.Sleep(15 * time.Second) // virtual
			if got, other := c.Session().Server, light.Session().Server; got != first || other != 1 {
				t.Errorf("the clients are at servers %d and %d, want %d and 1", got, other, first)
			}
			for i, w := range watches {
				if _, _, err := light.Create(t.Context(), fmt.Sprint("/", i), nil); err != nil {
					t.Fatal(err)
				}
				if e := <-w.C(); e.Type != client.EventCreated {
					t.Errorf("watch %d: got %+v", i, e)
				}
			}
			select {
			case <-changed:
				t.Error("the client's state has changed")
			default:
			}
		})
	}
}

// watchOnce sets a data watch on each path, and a child watch if the node exists.
func watchOnce(t *testing.T, c *client.Client, paths ...string) (watches []*client.Watch) {
	t.Helper()
	for _, path := range paths {
		var data, children *client.Watch
		if _, _, err := c.Exists(t.Context(), path, client.WithWatch(&data)); err != nil {
			t.Fatal(err)
		}
		watches = append(watches, data)
		if _, _, err := c.Children(t.Context(), path, client.WithWatch(&children)); err == nil {
			watches = append(watches, children)
		} else if !errors.Is(err, client.ErrNoNode) {
			t.Fatal(err)
		}
	}
	return watches
}

// A client that was disconnected gets the same events as one that was not (W-13).
func TestRestoredOneShotWatchesMatchLiveOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, ctx := servertest.StartVirtual(t, 1), t.Context()
		var socket atomic.Pointer[net.Conn]
		mayDial := make(chan struct{}, 1)
		mayDial <- struct{}{}
		live := cluster.Client(t)
		away := cluster.Client(t, func(c *client.Config) {
			c.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
				select {
				case <-mayDial:
				case <-ctx.Done():
					return nil, ctx.Err()
				}
				nc, err := cluster.DialContext(ctx, network, addr)
				socket.Store(&nc)
				return nc, err
			}
		})
		paths := []string{"/a", "/a/b", "/a/b/c", "/d"}
		rng := rand.New(rand.NewPCG(1, 2))
		for round := range 100 {
			want, got := watchOnce(t, live, paths...), watchOnce(t, away, paths...)
			_ = (*socket.Load()).Close()
			for range rng.IntN(20) { // many of these fail, and change nothing
				switch path := paths[rng.IntN(len(paths))]; rng.IntN(3) {
				case 0:
					_, _, _ = live.Create(ctx, path, nil)
				case 1:
					_, _ = live.Set(ctx, path, nil)
				case 2:
					_ = live.Delete(ctx, path)
				}
			}
			mayDial <- struct{}{}
			if err := away.Sync(ctx); err != nil {
				t.Fatal(err)
			}
			for i := range want {
				want[i].Close()
				got[i].Close()
				if w, g := <-want[i].C(), <-got[i].C(); g.Type != w.Type || g.Zxid != w.Zxid || g.Path != w.Path {
					t.Fatalf("round %d: got %+v, want %+v", round, g, w)
				}
			}
		}
	})
}
