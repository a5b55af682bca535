package recipes

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// bucketPauseMax is the longest a waiting process goes without rereading the bucket. In the
// meantime, other processes may have refunded tokens or changed the limit.
const bucketPauseMax = 10 * time.Second

// refundGrace is how long a canceled Wait delays its return, so that its refund is sent even if the
// program then closes its client.
const refundGrace = 20 * time.Millisecond

// submit queues a request, starts the serving goroutine if needed, and waits for the result.
func (l *RateLimiter) submit(ctx context.Context, n int, patient bool, deadline time.Time) error {
	switch broken := l.validateLimit(l.new); {
	case broken != nil:
		return broken
	case n < 0:
		return l.invalidArgument(fmt.Sprintf("cannot take %d tokens", n))
	case ctx.Err() != nil:
		return contextError(ctx)
	case n == 0:
		return nil
	}
	r := &tokenRequest{ctx: ctx, n: n, waits: patient, began: time.Now(), deadline: deadline, done: make(chan struct{})}
	l.mu.Lock()
	if l.short && !patient {
		defer l.mu.Unlock()
		return shortageError(max(time.Until(l.drained), 0) + refillTime(float64(n), l.rate))
	}
	l.line = append(l.line, r)
	signal(l.wake)
	if l.served == nil {
		l.served = make(chan struct{})
		go l.serve()
	}
	l.mu.Unlock()
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		l.abandon(r)
		return contextError(ctx)
	}
}

// abandon removes a canceled request so that it does not stay queued while no server is reachable.
func (l *RateLimiter) abandon(r *tokenRequest) {
	l.mu.Lock()
	if at := slices.Index(l.line, r); at >= 0 {
		l.line = slices.Delete(l.line, at, at+1)
	}
	l.lookAgain()
	served, refunds := l.served, l.holding && len(l.line) == 0
	l.mu.Unlock()
	if served != nil && refunds {
		select {
		case <-served:
		case <-time.After(refundGrace):
		}
	}
}

// lookAgain makes the serving goroutine reevaluate the queue, since the outcome for its head may
// have changed. It clears short, so that submit does not reject Allow calls based on the outdated
// outcome. The caller must hold mu.
func (l *RateLimiter) lookAgain() {
	l.short = false
	signal(l.wake)
}

// serve serves the queue until it is empty and nothing remains to be released.
func (l *RateLimiter) serve() {
	for {
		l.mu.Lock()
		select {
		case <-l.wake: // drop the signal, since the batch below includes its request
		default:
		}
		batch := slices.Clone(l.line)
		if len(batch) == 0 && l.reserver.held.tokens == 0 {
			l.unwatchSchedule()
			close(l.served)
			l.served = nil
			l.mu.Unlock()
			return
		}
		l.mu.Unlock()

		switch offline, changed := isOffline(l.node.c); {
		case len(batch) == 0:
			l.reserver.refund()
		// Wait for a connection. A write started now would be applied on reconnect, even if all
		// callers had given up by then.
		case offline && l.reserver.held.tokens == 0:
			select {
			case <-changed:
			case <-l.wake:
			}
		default:
			l.serveBatch(batch)
		}
	}
}

// serveBatch finishes the requests that can be decided now, and sleeps if the others must wait.
func (l *RateLimiter) serveBatch(batch []*tokenRequest) {
	if l.rescheduled.Swap(false) {
		l.reserver.stale = true
	}
	pause, err := l.reserver.takeTokens(batch)
	if isConflict(err) {
		l.reserver.forget()
		err = adoptBucket(detach(batch[0].ctx), l.node, l.new, false)
	}
	l.mu.Lock()
	for _, r := range batch {
		if err != nil && !r.decided {
			r.finish(err)
		}
	}
	l.line = slices.DeleteFunc(l.line, func(r *tokenRequest) bool { return r.decided })
	l.short = pause > 0 && len(l.wake) == 0
	if l.short {
		l.drained, l.rate = time.Now().Add(l.reserver.timeToServe(l.line)), l.reserver.view.Rate
	}
	l.holding = l.reserver.held.tokens > 0
	l.mu.Unlock()
	if pause > unwatchedPauseMax && l.reserver.held.tokens > 0 {
		l.watchSchedule()
	}
	if raise := l.reserver.untilRaise(); raise > 0 && l.reserver.held.tokens > 0 {
		pause = min(pause, raise)
	}
	if pause > 0 {
		l.sleep(pause)
	}
}

// sleep waits until pause has elapsed, the queue of requests has changed, or the client has
// terminated. It waits at most bucketPauseMax.
func (l *RateLimiter) sleep(pause time.Duration) {
	timer := time.NewTimer(min(max(pause, time.Millisecond), bucketPauseMax))
	defer timer.Stop()
	for {
		state, changed := l.node.c.State()
		if state.Final() {
			break
		}
		select {
		case <-changed:
			continue
		case <-timer.C:
		case <-l.wake:
		}
		break
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.short = false
}
