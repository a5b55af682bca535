package load

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// loop is a run of callers.
type loop struct {
	*recorder
	step    func(ctx context.Context, c *caller, n int) error
	begin   time.Time
	rate    float64 // operations per second; 0: closed
	poisson bool

	next    atomic.Int64 // at a fixed rate: the number of the next call
	arrival atomic.Int64 // with Poisson arrivals: when the latest call is due
}

// nextDue returns when the next call of an open loop is due.
func (l *loop) nextDue() time.Duration {
	if l.poisson {
		return time.Duration(l.arrival.Add(int64(rand.ExpFloat64() / l.rate * float64(time.Second))))
	}
	return time.Duration(float64(l.next.Add(1)-1) / l.rate * float64(time.Second))
}

func (l *loop) now() time.Duration { return time.Since(l.begin) }

// run makes the calls of caller i until the time is over or ctx has ended.
func (l *loop) run(ctx context.Context, i int, c *caller) {
	if l.rate > 0 {
		l.fixedRate(ctx, i, c)
	} else {
		l.closedLoop(ctx, i, c)
	}
}

// closedLoop makes each call after the reply to the one before.
func (l *loop) closedLoop(ctx context.Context, i int, c *caller) {
	start := l.now()
	for n := i; start < l.end(); n++ { // so that callers begin with different kinds of calls
		err := l.step(ctx, c, n)
		at := l.now()
		switch {
		case err == nil:
			l.recordReply(i, start, at)
		case !l.handleFailure(ctx, i, start, err):
			return
		default: // do not flood a service that refuses at once
			_ = sleep.For(ctx, failurePause)
			at = l.now()
		}
		start = at
	}
}

// fixedRate makes calls when they are due, together with the other callers. Latency counts from when a call was due.
func (l *loop) fixedRate(ctx context.Context, i int, c *caller) {
	var timer = time.NewTimer(0)
	defer timer.Stop()
	for n := i; ; n++ {
		due := l.nextDue()
		if due >= l.end() {
			return
		}
		if wait := due - l.now(); wait > 0 {
			timer.Reset(wait)
			select {
			case <-timer.C:
				if l.poisson { // Go's timers are up to a millisecond late, which is not the service's latency
					due = min(l.now(), due+time.Millisecond)
				}
			case <-ctx.Done():
				return
			}
		}
		if now := l.now(); now >= l.end()+backlogMax {
			l.recordNotStarted(i, due, now)
			continue
		}
		err := l.step(ctx, c, n)
		if err == nil {
			l.recordReply(i, due, l.now())
		} else if !l.handleFailure(ctx, i, due, err) {
			return
		}
	}
}

// handleFailure records a failed call and reports whether to continue.
func (l *loop) handleFailure(ctx context.Context, i int, due time.Duration, err error) bool {
	if ctx.Err() == nil {
		l.recordFailure(i, due, err)
		return true
	}
	if cause := context.Cause(ctx); cause == errLate || cause == errSilent { // not an interruption by the user
		l.recordFailure(i, due, err)
	}
	return false
}
