package load

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

const (
	// outageMax is how long after a fault every writer must have a reply again. No service takes that long by design.
	outageMax = 30 * time.Second

	// steadyBefore is how long writers run before a fault, so that it interrupts a steady state.
	steadyBefore = time.Second

	// outageRetry is how long a writer waits after a failed call.
	outageRetry = time.Millisecond
)

// writers write continuously, each with its own client and node, and record the times of the replies.
type writers struct {
	count int
	stop  context.CancelFunc
	wg    sync.WaitGroup

	mu        sync.Mutex
	answers   int64
	failures  int64
	problems  problems
	last      time.Time     // the newest reply to any of them
	fault     time.Time     // when the present fault began; zero: there is none
	cut       time.Time     // calls made after it can only succeed after a recovery; zero: not known yet
	silence   time.Duration // the longest time since fault without any reply
	recovered []time.Duration
	ignored   int           // the writer that is not waited for; -1: none
	waiting   int           // writers that have not recovered
	all       chan struct{} // closed when waiting is 0
}

// startWriters creates the writers' nodes and starts the writers.
func startWriters(ctx context.Context, clients []Client, path string, data []byte) (*writers, error) {
	running, stop := context.WithCancel(ctx)
	w := &writers{count: len(clients), stop: stop, last: time.Now()}
	for i, c := range clients {
		node := fmt.Sprintf("%s/writer-%d", path, i)
		if err := c.Create(ctx, node, data); err != nil {
			w.end()
			return nil, err
		}
		w.wg.Go(func() { w.write(running, i, c, node, data) })
	}
	return w, nil
}

func (w *writers) write(ctx context.Context, i int, c Client, node string, data []byte) {
	for ctx.Err() == nil {
		begun := time.Now()
		err := c.Set(ctx, node, data)
		if err == nil {
			w.answered(i, begun, time.Now())
			continue
		}
		if ctx.Err() != nil {
			return
		}
		w.problems.add(err)
		w.mu.Lock()
		w.failures++
		w.mu.Unlock()
		_ = sleep.For(ctx, outageRetry) // the loop looks at ctx
	}
}

// answered records a reply to writer i.
func (w *writers) answered(i int, begun, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answers++
	if !w.fault.IsZero() {
		since := w.last
		if since.Before(w.fault) {
			since = w.fault
		}
		w.silence = max(w.silence, now.Sub(since))
		if w.recovered[i] == 0 && i != w.ignored && !w.cut.IsZero() && begun.After(w.cut) {
			w.recovered[i] = now.Sub(w.fault)
			if w.waiting--; w.waiting == 0 {
				close(w.all)
			}
		}
	}
	w.last = now
}

// outage is the effect of a fault on the writers.
type outage struct {
	silence   time.Duration   // the longest time after the fault without any reply
	recovered []time.Duration // by writer: from the fault to the first reply to a call made after it; 0: not waited for
}

// during runs fault, which returns when its effect is complete, and waits until every writer has recovered, except the ignored one
// (-1: none).
func (w *writers) during(ctx context.Context, excused int, fault func() error) (outage, error) {
	if err := sleep.For(ctx, steadyBefore); err != nil {
		return outage{}, err
	}
	all := make(chan struct{})
	w.mu.Lock()
	w.fault, w.cut, w.silence = time.Now(), time.Time{}, 0
	w.recovered, w.waiting, w.ignored, w.all = make([]time.Duration, w.count), w.count, excused, all
	if excused >= 0 {
		w.waiting--
	}
	w.mu.Unlock()
	err := fault()
	w.mu.Lock()
	w.cut = time.Now()
	w.mu.Unlock()
	if err != nil {
		return outage{}, err
	}
	timer := time.NewTimer(outageMax)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		err = ctx.Err()
	case <-timer.C:
		err = errors.New("time is up")
	case <-all:
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fault = time.Time{}
	if err != nil {
		return outage{}, fmt.Errorf("%d of %d writers had no reply within %v after the fault: %w (failed calls: %q)", w.waiting, w.count, outageMax, err, w.problems.texts())
	}
	return outage{w.silence, w.recovered}, nil
}

// end stops the writers and waits for them.
func (w *writers) end() {
	w.stop()
	w.wg.Wait()
}
