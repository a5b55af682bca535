package recipes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// refundGrace is how long a canceled Wait delays its return, so that its refund is sent even if the
// program then closes its client.
const refundGrace = 20 * time.Millisecond

// submit queues a request, starts the serving goroutine if needed, and waits for the result.
func (l *RateLimiter) submit(ctx context.Context, n int, patient bool) error {
	switch broken := l.new.validate(); {
	case broken != nil:
		return l.invalidArgument(broken.Error())
	case n < 0:
		return l.invalidArgument(fmt.Sprintf("cannot take %d tokens", n))
	case ctx.Err() != nil:
		return contextError(ctx)
	case n == 0:
		return nil
	}
	r := &tokenRequest{ctx: ctx, n: n, waits: patient, began: time.Now(), done: make(chan struct{})}
	l.mu.Lock()
	if l.short && !patient {
		l.mu.Unlock()
		return errNotEnough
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
		if len(batch) == 0 && l.legacy.others.place == nil && l.reserver.held.tokens == 0 {
			close(l.served)
			l.served = nil
			l.mu.Unlock()
			return
		}
		l.mu.Unlock()

		switch offline, changed := isOffline(l.node.c); {
		case len(batch) == 0:
			l.leaveLegacyLine()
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
	take := l.takeByReserving
	if time.Now().Before(l.legacyUntil) {
		take = l.takeByLegacy
	}
	pause, err := take(batch)
	l.mu.Lock()
	for _, r := range batch {
		if err != nil && !r.decided {
			r.finish(err)
		}
	}
	l.line = slices.DeleteFunc(l.line, func(r *tokenRequest) bool { return r.decided })
	l.short = pause > 0 && len(l.wake) == 0
	l.holding = l.reserver.held.tokens > 0
	l.mu.Unlock()
	if pause > 0 {
		l.sleep(pause)
	}
}

// takeByReserving runs one step of the reserver, or switches to the legacy algorithm.
func (l *RateLimiter) takeByReserving(batch []*tokenRequest) (time.Duration, error) {
	notes := limiterNotesOf(l.node.c)
	if until := notes.lowLevelUntil(); time.Now().Before(until) {
		l.legacyUntil = until
		return 0, nil
	}
	pause, err := l.reserver.takeTokens(batch)
	if !needsLegacy(err) {
		l.leaveLegacyLine()
		l.legacy.known = false
		return pause, err
	}
	l.reserver.forget()
	l.legacyUntil = time.Now().Add(compareFor)
	l.legacy.others.marks = errors.Is(err, client.ErrMismatch)
	if errors.Is(err, client.ErrUnimplemented) {
		notes.setLowLevelUntil(l.legacyUntil)
	}
	return 0, nil
}

// needsLegacy reports whether err means that the cluster does not refill the bucket.
func needsLegacy(err error) bool {
	return errors.Is(err, client.ErrUnimplemented) || errors.Is(err, client.ErrMismatch)
}

// takeByLegacy runs one step of the legacy algorithm, or switches to the reserver.
func (l *RateLimiter) takeByLegacy(batch []*tokenRequest) (time.Duration, error) {
	pause, err := l.legacy.takeTokens(batch)
	if err == nil {
		l.checkLimit(l.legacy.bucket.state.Rate, int64(l.legacy.bucket.state.Burst))
	}
	for _, r := range batch {
		// takeTokens marks requests as decided before it writes, so an error voids the decisions.
		r.decided = r.decided && err == nil
		if r.decided {
			r.finish(r.err)
		}
	}
	if err == errClusterRefills {
		l.legacyUntil = time.Time{}
		limiterNotesOf(l.node.c).setLowLevelUntil(time.Time{})
		return 0, nil
	}
	return pause, err
}

func (l *RateLimiter) leaveLegacyLine() {
	if l.legacy.others.place != nil {
		l.legacy.others.leave(l.node.c)
	}
}

// sleep waits until pause has elapsed, the queue of requests has changed, the preceding waiter in
// the bucket's wait queue has left, or the client has terminated. It waits at most bucketPauseMax.
func (l *RateLimiter) sleep(pause time.Duration) {
	timer := time.NewTimer(min(max(pause, time.Millisecond), bucketPauseMax))
	defer timer.Stop()
	previous, gone := l.legacy.others.watchPrevious(l.node)
	var passed <-chan client.Event
	if previous != nil {
		defer previous.Close()
		passed = previous.C()
	}
	for !gone {
		state, changed := l.node.c.State()
		if state.Final() {
			break
		}
		select {
		case <-changed:
			continue
		case <-timer.C:
		case <-passed:
		case <-l.wake:
		}
		break
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.short = false
}
