package client_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

func TestRenewalDependsOnWhoHasTheRegisteredPath(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		ctx, cluster := t.Context(), servertest.StartVirtual(t, 1)
		register := func(c *client.Client) { must(c.Register(ctx, "/shards/7", nil, client.Parents())) }
		announce := func(c *client.Client) {
			must(recipes.NewRegistry(c, "/services").Register(ctx, recipes.Service{Name: "web", Address: "127.0.0.1:80"}))
		}
		for name, test := range map[string]struct {
			before, meanwhile func(*client.Client)
			renew, ends       bool
		}{
			"free":      {before: register, meanwhile: func(*client.Client) {}},
			"no-parent": {before: func(c *client.Client) { must(c.Register(ctx, "/dir/7", nil)) }, meanwhile: func(c *client.Client) { must(c.DeleteTree(ctx, "/dir")) }},
			"taken":     {before: func(c *client.Client) { must(c.Register(ctx, "/dir/free", nil)); register(c) }, meanwhile: register, ends: true},
			"renew":     {before: register, meanwhile: register, renew: true},
			"instance":  {before: announce, meanwhile: announce},
		} {
			other, _ := cluster.Client(t).Chroot("/" + name)
			must(other.Multi(ctx, client.CreateOp("/dir", nil, client.Parents())))
			var paused sync.Mutex
			online := make(chan struct{})
			close(online)
			c, _ := cluster.Client(t, func(cfg *client.Config) {
				cfg.Renew = test.renew
				cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
					paused.Lock()
					resumed := online
					paused.Unlock()
					<-resumed
					return cluster.DialContext(ctx, network, addr)
				}
			}).Chroot("/" + name)
			test.before(c)

			paused.Lock()
			online = make(chan struct{})
			paused.Unlock()
			cluster.ExpireSession(c.Session().ID)
			test.meanwhile(other)
			close(online)
			_, _, err := c.Create(ctx, "/written", nil)
			if errors.Is(err, client.ErrSessionExpired) { // it may have been made in the old session
				_, _, err = c.Create(ctx, "/written", nil)
			}
			state, _ := c.State()
			_, written, _ := other.Exists(ctx, "/written")
			_, left, _ := other.Exists(ctx, "/dir/free")
			if written == test.ends || state.Final() != test.ends || left || errors.Is(err, client.ErrSessionExpired) != test.ends {
				t.Errorf("%s: state %v, written %t, node left %t: %v", name, state, written, left, err)
			}
		}
	})
}

func TestRejectedRecreationDoesNotHoldWrites(t *testing.T) {
	type step func(t *testing.T, other *client.Client)
	must := func(t *testing.T, errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	permit := func(path string, perms string) step {
		return func(t *testing.T, other *client.Client) {
			list, invalid := access.ParseList("world:anyone:" + perms)
			_, err := other.SetACL(t.Context(), path, list)
			must(t, invalid, err)
		}
	}
	take := func(t *testing.T, other *client.Client) {
		_, err := other.Register(t.Context(), "/app/me", nil)
		must(t, err)
	}
	freeze := func(t *testing.T, other *client.Client) {
		to := wire.Successor{Cluster: wire.Cluster{1}, Path: "/"}
		must(t, plumbing.Mirror(t.Context(), other, wire.MirrorCommand{Action: wire.MirrorFreeze, Path: "/app", Successor: to}))
	}
	supersede := func(t *testing.T, other *client.Client) {
		records, err := plumbing.Mirrors(t.Context(), other, "/app")
		must(t, err)
		must(t, plumbing.Mirror(t.Context(), other, wire.MirrorCommand{Action: wire.MirrorSupersede, Path: "/app", Settled: records[0].Settled}))
	}
	forbid, hide := permit("/app", "rda"), permit("/app/me", "a")
	for name, test := range map[string]struct {
		meanwhile []step
		repair    step
		ends      bool
		wait      time.Duration // how long a write may be held
	}{
		"forbidden":            {meanwhile: []step{forbid}, repair: permit("/app", "cdrwa")},
		"frozen":               {meanwhile: []step{freeze}},
		"moved":                {meanwhile: []step{freeze, supersede}},
		"forbidden-taken":      {meanwhile: []step{take, forbid}, ends: true},
		"unreadable":           {meanwhile: []step{take, hide}, ends: true, wait: 10 * time.Second},
		"forbidden-unreadable": {meanwhile: []step{take, hide, forbid}, ends: true, wait: 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				ctx, cluster := t.Context(), servertest.StartVirtual(t, 1)
				var offline atomic.Bool
				other, c := cluster.Client(t), cluster.Client(t, func(cfg *client.Config) {
					cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
						for offline.Load() {
							time.Sleep(10 * time.Millisecond)
						}
						return cluster.DialContext(ctx, network, addr)
					}
				})
				defer offline.Store(false)
				r, err := c.Register(ctx, "/app/me", nil, client.Parents())
				must(t, err)
				instance, err := c.Register(patience.Restored(ctx), "/instance", nil)
				must(t, err)

				offline.Store(true)
				cluster.ExpireSession(c.Session().ID)
				time.Sleep(100 * time.Millisecond)
				for _, step := range test.meanwhile {
					step(t, other)
				}
				offline.Store(false)
				time.Sleep(time.Second)
				limited, cancel := context.WithTimeout(ctx, test.wait+time.Second)
				defer cancel()
				_, _, err = c.Create(limited, "/written", nil)
				_, written, _ := other.Exists(ctx, "/written")
				if written == test.ends || errors.Is(err, client.ErrSessionExpired) != test.ends {
					t.Fatalf("written %t: %v", written, err)
				}
				if test.ends {
					return
				}
				time.Sleep(15 * time.Second)
				must(t, c.Err(), instance.Err())
				if e, ok := errors.AsType[*client.Error](r.Err()); !ok || e.Op != "create" {
					t.Errorf("the registration reports %v", r.Err())
				}
				if test.repair != nil {
					test.repair(t, other)
					time.Sleep(2 * time.Second)
					must(t, r.Err())
				}
			})
		})
	}
}
