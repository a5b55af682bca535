package client_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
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
