package load

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// watchKind is how the watches of notify are set.
type watchKind string

const (
	oneShot    watchKind = "one-shot"   // with a get of the node, again before each change; the server has one per connection
	persistent watchKind = "persistent" // on the node
	recursive  watchKind = "recursive"  // on the node's parent
)

// notify measures the time from the call of a set to when the first and the last watch report it, which is when the goroutine that
// waits for it has the event. One client more than Options.Clients makes the changes, one after the other. What happens between
// them, such as setting one-shot watches again, is not measured. It fails unless each change reaches every watch exactly once.
func notify(kind watchKind) Capacity {
	name := "notify-" + string(kind)
	return Capacity{
		Name:  name,
		About: "time until a set reaches --watches " + string(kind) + " watches on --clients connections (coxswain only)",
		OnTarget: func(ctx context.Context, t Target, o Options) (r Result, err error) {
			cox, err := coxOf(t, name)
			if err != nil {
				return r, err
			}
			o = o.withWatchDefaults(t)
			workers, err := cox.workers(ctx, o.Clients+1, o.Size, nil)
			if err != nil {
				return r, err
			}
			a := newAudience(kind, o, workers)
			var listening sync.WaitGroup
			defer func() {
				close(a.turns)
				if e := workers.cleanUp(ctx); err == nil { // which ends all watches
					err = e
				}
				listening.Wait()
			}()
			for i := range a.listeners {
				listening.Go(func() { a.fail(a.listen(ctx, &a.listeners[i])) })
			}
			r, err = a.measure(ctx, o)
			r.Target, r.Workload = t.Name(), name
			return r, err
		},
	}
}

// measure makes changes for the time in o.
func (a *audience) measure(ctx context.Context, o Options) (r Result, err error) {
	first, last, cpu := newHistogram(), newHistogram(), stopwatch{pids: o.PIDs}
	for start := time.Now(); time.Since(start) < o.Warmup; {
		if _, _, err := a.change(ctx, &cpu); err != nil {
			return r, err
		}
	}
	cpu.seconds = 0
	start := time.Now()
	for last.TotalCount() == 0 || time.Since(start) < o.Duration {
		toFirst, toLast, err := a.change(ctx, &cpu)
		if err != nil {
			return r, err
		}
		record(first, toFirst)
		record(last, toLast)
	}
	r = o.result(last, time.Since(start), &cpu)
	r.figure("watches", float64(o.Watches))
	r.figure("first_p50_ms", quantileMS(first, 50))
	r.figure("first_p99_ms", quantileMS(first, 99))
	return r, nil
}

// audience is the listeners of one node. All of them do the same step at the same time: they set their watches, and then they wait
// for the event.
type audience struct {
	kind      watchKind
	writer    *worker // owner of the node
	listeners []listener

	turns   chan struct{} // a value lets one listener set its watch and wait for one event; closed at the end
	pending atomic.Int64  // listeners that have not finished the present step
	all     chan struct{} // gets a value when the last one has
	failed  chan error    // gets the first error
}

// listener is a watch and its user.
type listener struct {
	client *client.Client
	events <-chan client.Event
	why    func() error // why events was closed

	// of the newest event; others may read them when no listener is pending
	at   time.Time
	zxid client.Zxid
}

// newAudience spreads the watches over all workers except the last one, which makes the changes.
func newAudience(kind watchKind, o Options, workers *workers) *audience {
	a := &audience{
		kind: kind, writer: workers.all[o.Clients], listeners: make([]listener, o.Watches),
		turns: make(chan struct{}, o.Watches), all: make(chan struct{}, 1), failed: make(chan error, 1),
	}
	for i := range a.listeners {
		a.listeners[i].client = workers.all[i%o.Clients].client
	}
	return a
}

// listen is the goroutine of a listener.
func (a *audience) listen(ctx context.Context, l *listener) error {
	for range a.turns {
		if err := a.setWatch(ctx, l); err != nil {
			return err
		}
		a.done()
		event, ok := <-l.events
		if !ok {
			return l.why()
		}
		l.at, l.zxid = time.Now(), event.Zxid
		a.done()
	}
	return nil
}

// setWatch sets the watch of a listener, if it has none.
func (a *audience) setWatch(ctx context.Context, l *listener) error {
	if a.kind == oneShot {
		var w *client.Watch
		if _, err := l.client.Get(ctx, a.writer.path, client.WithWatch(&w)); err != nil {
			return err
		}
		l.events, l.why = w.C(), w.Err
		return nil
	}
	if l.events != nil {
		return nil
	}
	// Since keeps a server that is behind from reporting the creation of the nodes.
	path, options := a.writer.path, []client.WatchOption{client.Since(a.writer.newest.load())}
	if a.kind == recursive {
		path, options = a.writer.parent, append(options, client.Recursive())
	}
	w, err := l.client.AddWatch(ctx, path, options...)
	if err != nil {
		return err
	}
	l.events, l.why = w.C(), w.Err
	return nil
}

// done notes that a listener has finished the present step.
func (a *audience) done() {
	if a.pending.Add(-1) == 0 {
		a.all <- struct{}{}
	}
}

func (a *audience) fail(err error) {
	if err == nil {
		return
	}
	select {
	case a.failed <- err:
	default:
	}
}

// wait waits until all listeners have finished the present step.
func (a *audience) wait(ctx context.Context) error {
	select {
	case <-a.all:
		return nil
	case err := <-a.failed:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// change sets the node once, and returns after how long the first and the last listener had the event. It adds the CPU time of the
// servers to cpu.
func (a *audience) change(ctx context.Context, cpu *stopwatch) (first, last time.Duration, err error) {
	a.pending.Store(int64(len(a.listeners)))
	for range a.listeners {
		a.turns <- struct{}{}
	}
	if err := a.wait(ctx); err != nil {
		return 0, 0, err
	}
	a.pending.Store(int64(len(a.listeners)))
	cpu.start()
	start := time.Now()
	var z client.Zxid
	if _, err := a.writer.client.Set(ctx, a.writer.path, a.writer.data, client.WithZxid(&z)); err != nil {
		return 0, 0, err
	}
	if err := a.wait(ctx); err != nil {
		return 0, 0, err
	}
	cpu.stop()
	return a.check(start, z)
}

// check returns after how long the first and the last listener had the event of transaction z. It fails if one of them has another
// event.
func (a *audience) check(start time.Time, z client.Zxid) (first, last time.Duration, err error) {
	for i, l := range a.listeners {
		if l.zxid != z {
			return 0, 0, fmt.Errorf("watch %d has reported transaction %d, but %d has changed the node", i, l.zxid, z)
		}
		after := l.at.Sub(start)
		if i == 0 || after < first {
			first = after
		}
		last = max(last, after)
	}
	return first, last, nil
}
