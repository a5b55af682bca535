package recipes_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// closers each create nodes at or below /n, and return the call that deletes them.
var closers = map[string]func(context.Context, *client.Client) (func(context.Context) error, error){
	"client": func(ctx context.Context, c *client.Client) (func(context.Context) error, error) {
		_, _, err := c.Create(ctx, "/n", nil, client.Ephemeral())
		return c.Close, err
	},
	"registration": func(ctx context.Context, c *client.Client) (func(context.Context) error, error) {
		r, err := c.Register(ctx, "/n", nil)
		return r.Close, err
	},
	"lock": func(ctx context.Context, c *client.Client) (func(context.Context) error, error) {
		h, err := recipes.NewLock(c, "/n").Acquire(ctx)
		return h.Release, err
	},
	"lease": func(ctx context.Context, c *client.Client) (func(context.Context) error, error) {
		h, err := recipes.NewLease(c, "/n").TryAcquire(ctx, nil, time.Hour)
		return h.Release, err
	},
	"attendance": func(ctx context.Context, c *client.Client) (func(context.Context) error, error) {
		m, err := recipes.NewDoubleBarrier(c, "/n", 1).Enter(ctx)
		return m.Release, err
	},
	"instance": func(ctx context.Context, c *client.Client) (func(context.Context) error, error) {
		i, err := recipes.NewRegistry(c, "/n").Register(ctx, recipes.Service{Name: "web", Address: "127.0.0.1:80"})
		return i.Close, err
	},
	"partitions": func(ctx context.Context, c *client.Client) (func(context.Context) error, error) {
		member, err := recipes.NewPartitioner(c, "/n", []string{"p"}).Join(ctx, "m")
		if err == nil {
			<-member.C()
		}
		return member.Close, err
	},
}

func TestClosingWithADoneContext(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		observer := cluster.Client(t)
		pending := map[string]func(context.Context) error{}
		for name, open := range closers {
			must(t, errorOf(observer.Multi(within(t), client.CreateOp("/"+name, nil), client.CreateOp("/outage-"+name, nil))))
			openIn := func(root string) func(context.Context) error {
				c, err := cluster.Client(t).Chroot(root)
				must(t, err)
				closeIt, err := open(within(t), c)
				must(t, err)
				return closeIt
			}
			pending[name] = openIn("/outage-" + name)
			if err := openIn("/" + name)(canceled); err != nil && name != "partitions" { // which reports a forced release
				t.Errorf("%s: %v", name, err)
			}
			for e, err := range observer.List(within(t), "/"+name, client.WithStats()) {
				must(t, err)
				if e.Stat.Kind == client.KindEphemeral || e.Stat.Kind == client.KindTTL {
					t.Errorf("%s has left %s", name, e.Path)
				}
			}
		}

		cluster.Pause(0)
		defer cluster.Resume(0)
		for name, closeIt := range pending {
			began := time.Now()
			if err := closeIt(canceled); !errors.Is(err, context.Canceled) || time.Since(began) != 500*time.Millisecond {
				t.Errorf("%s during an outage: %v after %v", name, err, time.Since(began))
			}
		}
	})
}
