package client_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// A deadLink discards the client's frames once dead is set.
type deadLink struct {
	net.Conn
	dead atomic.Bool
}

func (l *deadLink) Write(p []byte) (int, error) {
	if l.dead.Load() {
		return len(p), nil
	}
	return l.Conn.Write(p)
}

func TestAbandonedWriteIsNotSentAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cluster := t.Context(), servertest.StartVirtual(t, 1)
		var link atomic.Pointer[deadLink]
		c := cluster.Client(t, func(cfg *client.Config) {
			cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := cluster.DialContext(ctx, network, addr)
				link.Store(&deadLink{Conn: conn})
				return link.Load(), err
			}
		})
		// abandon runs call, which loses its request or gets no response in time.
		abandon := func(call func(context.Context) error) error {
			brief, cancel := context.WithTimeout(ctx, time.Microsecond)
			defer cancel()
			err := call(brief)
			if err := c.Sync(ctx); err != nil {
				t.Fatal(err)
			}
			return err
		}
		for path, want := range map[string]client.Fate{"/lost": client.FateNever, "/received": client.FateApplied} {
			link.Load().dead.Store(want == client.FateNever)
			id, _ := client.WriteOf(abandon(func(ctx context.Context) error {
				_, _, err := c.Create(ctx, path, nil)
				return err
			}))
			_, exists, _ := c.Exists(ctx, path)
			if outcome, err := c.Outcome(ctx, id); outcome.Fate != want || exists != (want == client.FateApplied) {
				t.Errorf("%s: exists %t, outcome %+v, %v", path, exists, outcome, err)
			}
		}

		link.Load().dead.Store(true)
		_ = abandon(recipes.NewBarrier(c, "/received").Lift)
		if _, exists, err := c.Exists(ctx, "/received"); exists || err != nil {
			t.Errorf("the barrier was not lifted: %v", err)
		}

		once, ran := recipes.NewOnce(c, "steps", time.Hour), false
		for range 2 {
			brief, cancel := context.WithTimeout(ctx, time.Second)
			_, _, _ = once.Do(brief, "key", func(context.Context, *recipes.Hold) ([]byte, []client.Op, error) {
				if ran {
					t.Error("a finished step ran again")
				}
				ran = true
				link.Load().dead.Store(true)
				return nil, nil, nil
			})
			cancel()
			if err := c.Sync(ctx); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestAbandonedSetOfARegistrationConverges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cluster := t.Context(), servertest.StartVirtual(t, 1)
		var link atomic.Pointer[deadLink]
		c := cluster.Client(t, func(cfg *client.Config) {
			cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := cluster.DialContext(ctx, network, addr)
				link.Store(&deadLink{Conn: conn})
				return link.Load(), err
			}
		})
		r, err := c.Register(ctx, "/me", []byte("live"))
		if err != nil {
			t.Fatal(err)
		}
		before, _ := r.Fence()
		link.Load().dead.Store(true)
		brief, cancel := context.WithTimeout(ctx, time.Millisecond)
		defer cancel()
		if err := r.Set(brief, []byte("draining")); err == nil || client.NotApplied(err) {
			t.Fatalf("got %v", err)
		}
		if n, err := c.Get(ctx, "/me"); string(n.Data) != "draining" || n.Stat.Czxid != before {
			t.Errorf("the node holds %q: %v", n.Data, err)
		}
	})
}
