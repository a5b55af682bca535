package scale

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/tap"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

// cost is the traffic of one operation, without heartbeats. Bytes count in both directions.
type cost struct{ requests, writes, bytes float64 }

// A crowd is n participants, each with a session of its own, on virtual time.
type crowd struct {
	*testing.T
	ctx     context.Context
	n       int
	clients []*client.Client
	admin   *client.Client // is not metered

	requests, writes, bytes atomic.Int64
}

// measure runs a scenario in a bubble. It returns the number of operations that it performed.
func measure(t *testing.T, n int, scenario func(*crowd) int) cost {
	cluster := servertest.StartVirtual(t, 1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	c := &crowd{T: t, ctx: ctx, n: n, admin: cluster.Client(t)}
	for range n {
		c.clients = append(c.clients, cluster.Client(t, func(config *client.Config) {
			config.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := cluster.DialContext(ctx, network, addr)
				if err != nil {
					return nil, err
				}
				return c.meter(conn), nil
			}
		}))
	}
	ops := float64(scenario(c))
	total := cost{float64(c.requests.Load()) / ops, float64(c.writes.Load()) / ops, float64(c.bytes.Load()) / ops}
	cancel()
	c.each(func(_ int, cl *client.Client) { _ = cl.Close(context.Background()) }) // faster than one by one
	return total
}

func (c *crowd) meter(conn net.Conn) net.Conn {
	var pings sync.Map
	return tap.Wrap(conn, tap.Requests(func(r *wire.Request, frame []byte) []byte {
		if r.Kind == wire.Ping {
			pings.Store(r.Xid, nil)
			return frame
		}
		if r.Kind.Write() {
			c.writes.Add(1)
		}
		c.requests.Add(1)
		c.bytes.Add(int64(len(frame)))
		return frame
	}), tap.Responses(func(f *wire.ServerFrame, frame []byte) []byte {
		if _, ping := pings.LoadAndDelete(f.Xid); !ping {
			c.bytes.Add(int64(len(frame)))
		}
		return frame
	}))
}

// restart excludes the preparations from the cost.
func (c *crowd) restart() {
	settle()
	c.requests.Store(0)
	c.writes.Store(0)
	c.bytes.Store(0)
}

// settle lets the requests in progress finish or block.
func settle() { time.Sleep(100 * time.Millisecond) }

// each runs f for all participants at once, and returns their number.
func (c *crowd) each(f func(int, *client.Client)) int {
	var all sync.WaitGroup
	for i, cl := range c.clients {
		all.Go(func() { f(i, cl) })
	}
	all.Wait()
	return c.n
}

// ok fails the test unless the last result is a nil error.
func (c *crowd) ok(results ...any) bool {
	err, _ := results[len(results)-1].(error)
	if err != nil {
		c.Helper()
		c.Error(err)
	}
	return err == nil
}

type releaser interface{ Release(context.Context) error }

// use holds what was acquired for a few round trips.
func (c *crowd) use(h releaser, err error) {
	if c.ok(err) {
		time.Sleep(2 * time.Millisecond)
		c.ok(h.Release(c.ctx))
	}
}
