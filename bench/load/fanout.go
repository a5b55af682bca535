package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

const (
	// fanOutWatches is the default number of watches.
	fanOutWatches = 1000

	// fanOutClients is the default number of connections that they share.
	fanOutClients = 10

	// fanOutPause is the time before each change, in which nothing else happens.
	fanOutPause = 50 * time.Millisecond

	// fanOutMax is how long a change may take to reach all watches.
	fanOutMax = 10 * time.Second
)

// started is a moment before all measurements.
var started = time.Now()

// fanOut changes a node that many clients watch, through another client. The latencies are from the call of the change until the
// last watch has reported it. Figures: first_ms, the median until the first one has, and events_per_second while a change is being
// reported.
var fanOut = Capacity{
	Name:     "fanout",
	About:    "time until one change reaches all persistent watches (--watches, --clients, --times)",
	OnTarget: measureFanOut("fanout", false),
}

// fanOutOnce does the same with watches that report one change. All of them are set again before each change, which is not measured.
// It needs clients that are a [OneShotWatcher].
var fanOutOnce = Capacity{
	Name:     "fanout-one-shot",
	About:    "like fanout, with one-shot watches",
	OnTarget: measureFanOut("fanout-one-shot", true),
}

func measureFanOut(name string, oneShot bool) func(ctx context.Context, t Target, o Options) (Result, error) {
	return func(ctx context.Context, t Target, o Options) (r Result, err error) {
		watches, times := cmp.Or(o.Watches, fanOutWatches), cmp.Or(o.Times, 100)
		n := min(cmp.Or(o.Clients, fanOutClients), watches)
		f, err := openFleet(ctx, n+1, t.Dial)
		if err != nil {
			return r, err
		}
		setter, data := f.clients[n], value(cmp.Or(o.Size, 100))
		c := crowd{clients: f.clients[:n], path: f.path, watches: watches, all: make(chan struct{}, 1), over: make(chan struct{})}
		defer func() {
			close(c.over)
			err = errors.Join(err, f.cleanUp(ctx)) // which ends all watches
			c.listeners.Wait()
		}()
		if err := setter.Set(ctx, f.path, data); err != nil {
			return r, err
		}
		if !oneShot {
			if err := c.watch(ctx); err != nil {
				return r, err
			}
		}
		cpu := cpuOf(t, o)
		cpu.stop()
		cpu.seconds = 0
		var first, last samples
		begun := time.Now()
		for range times {
			if oneShot {
				if err := c.watchOnce(ctx); err != nil {
					return r, err
				}
			}
			if err := sleep.For(ctx, fanOutPause); err != nil {
				return r, err
			}
			cpu.start()
			one, all, err := c.tellAll(ctx, setter, data)
			cpu.stop()
			if err != nil {
				return r, err
			}
			first, last = append(first, milliseconds(one)), append(last, milliseconds(all))
		}
		r = Result{
			Target: t.Name(), Workload: name, Clients: n, Callers: watches / n, Seconds: time.Since(begun).Seconds(),
			Operations: int64(times), Figures: map[string]float64{
				"watches": float64(watches), "first_ms": first.median(), "events_per_second": float64(watches) * 1000 / last.median(),
			},
		}
		r.PerSecond = float64(times) / r.Seconds
		r.cost(cpu, r.Operations)
		last.latencies(&r)
		return r, nil
	}
}

// crowd is the watches of one node and those who wait for them.
type crowd struct {
	clients []Client // which share the watches
	path    string
	watches int

	over      chan struct{} // closed at the end
	listeners sync.WaitGroup

	// Of the present change. Listeners meet at atomics, because a channel for all would take longer than the service.
	begun       atomic.Int64  // when it was made, in nanoseconds from started on
	first, last atomic.Int64  // nanoseconds from then until the first and the last event
	missing     atomic.Int64  // watches that have not reported the change
	all         chan struct{} // capacity 1: gets a value when none is missing
}

// watch sets all watches for good.
func (c *crowd) watch(ctx context.Context) error {
	return parallel(c.watches, atOnceMax, func(i int) error {
		changes, err := c.clients[i%len(c.clients)].Watch(ctx, c.path)
		if err != nil {
			return err
		}
		c.listeners.Go(func() {
			for { // the watches of some services do not end with their client
				select {
				case _, ok := <-changes:
					if !ok {
						return
					}
				case <-c.over:
					return
				}
				c.tell()
			}
		})
		return nil
	})
}

// watchOnce sets all watches for one change.
func (c *crowd) watchOnce(ctx context.Context) error {
	// A server that is behind would report the change before.
	if err := parallel(len(c.clients), atOnceMax, func(i int) error {
		_, err := c.clients[i].Get(ctx, c.path, Linearizable)
		return err
	}); err != nil {
		return err
	}
	return parallel(c.watches, atOnceMax, func(i int) error {
		client, ok := c.clients[i%len(c.clients)].(OneShotWatcher)
		if !ok {
			return fmt.Errorf("this service's client has no one-shot watches: %w", errors.ErrUnsupported)
		}
		wait, err := client.WatchOnce(ctx, c.path)
		if err != nil {
			return err
		}
		c.listeners.Go(func() {
			if wait() == nil {
				c.tell()
			}
		})
		return nil
	})
}

// tell notes that a listener has an event.
func (c *crowd) tell() {
	after := int64(time.Since(started)) - c.begun.Load()
	for first := c.first.Load(); after < first && !c.first.CompareAndSwap(first, after); first = c.first.Load() {
	}
	for last := c.last.Load(); after > last && !c.last.CompareAndSwap(last, after); last = c.last.Load() {
	}
	if c.missing.Add(-1) == 0 {
		c.all <- struct{}{}
	}
}

// tellAll changes the node and returns how long the first and the last watch took to report it.
func (c *crowd) tellAll(ctx context.Context, setter Client, data []byte) (first, last time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, fanOutMax)
	defer cancel()
	c.first.Store(math.MaxInt64)
	c.last.Store(0)
	c.begun.Store(int64(time.Since(started)))
	c.missing.Store(int64(c.watches))
	if err := setter.Set(ctx, c.path, data); err != nil {
		return 0, 0, err
	}
	select {
	case <-c.all:
		return time.Duration(c.first.Load()), time.Duration(c.last.Load()), nil
	case <-ctx.Done():
		return 0, 0, ctx.Err()
	}
}
