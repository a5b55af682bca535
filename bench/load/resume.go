package load

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// steadyFor is how long a connection is left alone before it is cut. A client whose connections break within a second pauses before
// it connects again.
const steadyFor = 1100 * time.Millisecond

// resume cuts a connection, which both ends notice at once, and measures the time until all its persistent watches are live again
// on the next one. They are on different paths. Meanwhile another client sets a watched node, and the measurement fails if the
// watch does not report that; the time for that does not count.
var resume = Capacity{
	Name:  "resume",
	About: "time to resume --watches persistent watches after a disconnect (coxswain only)",
	OnTarget: func(ctx context.Context, t Target, o Options) (r Result, err error) {
		cox, err := coxOf(t, "resume")
		if err != nil {
			return r, err
		}
		o = o.withWatchDefaults(t)
		o.Clients = 1 // the one whose connection is cut
		var cable connCutter
		workers, err := cox.workers(ctx, 2, o.Size, func(i int, c *client.Config) {
			if i == 0 {
				c.DialContext = cable.dial
				c.DisableRelocation = true // or the newest connection might be a probe
			}
		})
		if err != nil {
			return r, err
		}
		defer func() {
			if e := workers.cleanUp(ctx); err == nil {
				err = e
			}
		}()
		r, err = cable.measure(ctx, o, workers.all[0], workers.all[1])
		r.Target, r.Workload = t.Name(), "resume"
		return r, err
	},
}

// measure cuts the connection of watched again and again, for the time in o.
func (c *connCutter) measure(ctx context.Context, o Options, watched, writer *worker) (r Result, err error) {
	watches := make([]*client.PersistentWatch, o.Watches)
	if err := parallel(o.Watches, atOnceMax, func(i int) (err error) {
		path := writer.path
		if i > 0 {
			path = watched.path + "/" + strconv.Itoa(i) // the node need not exist
		}
		watches[i], err = watched.client.AddWatch(ctx, path, client.Since(writer.newest.load()))
		return err
	}); err != nil {
		return r, err
	}
	times, cpu := newHistogram(), stopwatch{pids: o.PIDs}
	_ = sleep.For(ctx, o.Warmup)
	start := time.Now()
	for times.TotalCount() == 0 || time.Since(start) < o.Duration {
		_ = sleep.For(ctx, steadyFor)
		took, err := c.resume(ctx, watched, writer, watches[0], &cpu)
		if err != nil {
			return r, err
		}
		record(times, took)
	}
	r = o.result(times, time.Since(start), &cpu)
	r.figure("watches", float64(o.Watches))
	return r, nil
}

// connCutter dials the connections of a client, and can cut the newest one.
type connCutter struct {
	mu   sync.Mutex
	conn net.Conn // guarded by mu
}

func (c *connCutter) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conn = conn
	return conn, nil
}

func (c *connCutter) cut() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.conn.Close()
}

// resume cuts the connection of watched once, and returns how long it took until all its watches were live again. watch is the one
// on the writer's node. It adds the CPU time of the servers to cpu.
func (c *connCutter) resume(
	ctx context.Context, watched, writer *worker, watch *client.PersistentWatch, cpu *stopwatch,
) (time.Duration, error) {
	cpu.start()
	var z client.Zxid
	changed := make(chan error, 1)
	start := time.Now()
	if err := c.cut(); err != nil {
		return 0, err
	}
	go func() {
		_, err := writer.client.Set(ctx, writer.path, writer.data, client.WithZxid(&z))
		changed <- err
	}()
	// The client sets its watches first on the next connection, and a server replies in the order of the requests. So after the
	// reply to a read all of them are live.
	if _, _, err := watched.client.Exists(ctx, watched.path, client.AtLevel(client.Session)); err != nil {
		return 0, err
	}
	took := time.Since(start)
	cpu.stop()
	if err := <-changed; err != nil {
		return 0, err
	}
	select {
	case event, ok := <-watch.C():
		switch {
		case !ok:
			return 0, watch.Err()
		case event.Type != client.EventDataChanged || event.Zxid != z:
			return 0, fmt.Errorf("the watch has reported %v of transaction %d, but %d has set the node", event.Type, event.Zxid, z)
		}
		return took, nil
	case <-time.After(eventMax):
		return 0, errors.New("a watch has missed a change")
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

// eventMax is how long the event of a change may take that was made without a connection.
const eventMax = 10 * time.Second
