package server

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// slowestRate is the manual's minimum, in bytes per second.
const slowestRate = 26 << 10

// slowLink reads at slowestRate of virtual time.
type slowLink struct{ net.Conn }

func (l slowLink) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p[:min(len(p), 4<<10)])
	time.Sleep(time.Duration(n) * time.Second / slowestRate)
	return n, err
}

func TestHolderOnSlowLinkKeepsItsLock(t *testing.T) {
	const nodes = 6000 // more than a connection may have pending
	for name, onEvent := range map[string]func(ctx context.Context, c *client.Client, n int) error{
		"idle": func(context.Context, *client.Client, int) error { return nil },
		"reads and writes": func(ctx context.Context, c *client.Client, n int) (err error) {
			switch n % 200 {
			case 0:
				_, err = c.Get(ctx, "/")
			case 100:
				_, err = c.Set(ctx, "/", nil)
			}
			return err
		},
		"resumed, writes": func(ctx context.Context, c *client.Client, n int) (err error) {
			if n%200 == 0 {
				_, err = c.Set(ctx, "/", nil)
			}
			return err
		},
		"reads for each event": func(ctx context.Context, c *client.Client, _ int) error {
			_, err := c.Get(ctx, "/")
			return err
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s, ctx := startOne(t, withLimitedSockets), t.Context()
			writer := open(t, s)
			writer.done(create("/jobs"))
			for batch := range nodes / 1000 {
				fill := wire.Request{Kind: wire.Multi}
				for i := range 1000 {
					fill.Ops = append(fill.Ops, znode.Op{Kind: znode.OpCreate, Path: fmt.Sprint("/jobs/", strings.Repeat("j", 100), batch*1000+i)})
				}
				writer.done(fill)
			}
			var dials atomic.Int32
			var latest atomic.Pointer[slowLink]
			c, err := client.Dial(ctx, client.Config{Servers: []string{s.ClientAddr()}, DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
				dials.Add(1)
				socket, err := s.config.DialRaft(ctx, network, addr)
				latest.Store(&slowLink{socket})
				return slowLink{socket}, err
			}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close(ctx)
			held, err := recipes.NewLock(c, "/lock").Acquire(ctx)
			if err != nil {
				t.Fatal(err)
			}
			changes, err := c.AddWatch(ctx, "/jobs", client.Recursive())
			if err != nil {
				t.Fatal(err)
			}

			writer.done(wire.Request{Kind: wire.Multi, Ops: []znode.Op{{Kind: znode.OpDeleteTree, Path: "/jobs"}}})
			var calls sync.WaitGroup
			if strings.HasPrefix(name, "resumed") { // the events are replayed, with a write in flight
				dials.Add(-1)
				latest.Load().Close()
				calls.Go(func() { _ = onEvent(ctx, c, 0) })
			}
			for n := range nodes {
				if e := <-changes.C(); e.Type != client.EventDeleted {
					t.Fatalf("event %d is %v", n, e.Type)
				}
				calls.Go(func() {
					if err := onEvent(ctx, c, n); err != nil {
						t.Error(err)
					}
				})
			}
			calls.Wait()
			if held.Err() != nil || dials.Load() != 1 {
				t.Errorf("after %d connections, the hold has error %v", dials.Load(), held.Err())
			}
		})
	}
}
