package recipes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// A RateLimiter enforces a rate across processes, such as API calls per second. It is a token
// bucket, as in golang.org/x/time/rate: it refills at the given rate up to burst tokens, and each
// action takes one or more. The bucket is a persistent node, created with its parents:
//
//	/limits/mail  {"rate":10,"burst":20,"limit":0,"tokens":3.5,"taken":1042}
//
// The first process stores its limit with a full bucket. All processes use the stored limit
// regardless of their own settings; [RateLimiter.SetLimit] changes it.
//
// In any interval, at most burst + rate × interval tokens are taken in total. A token counts as
// taken just before its write. Each process credits locally measured time, minus 1% for clock
// drift, and subtracts the tokens taken by others.
//
// A new or infrequent caller that finds too few tokens spends one write to measure the bucket's
// idle time from server timestamps, minus 100 ms. The bound therefore assumes that server clocks
// agree within 100 ms. A larger error adds at most rate × error tokens per measurement, up to the
// burst. Client wall clocks do not matter.
//
// The service handles a few hundred contended writes per second; to reach higher rates, take
// several tokens per call. Calls on one RateLimiter are served in order, but there is no fairness
// between processes: small requests can overtake large ones, and low-latency clients win more
// often.
//
// Taking tokens costs one write, plus one per conflict with another process. The first request and
// each denial also cost a read. Concurrent calls share a write. A waiter retries when it expects
// enough tokens, later if other processes keep taking them, and at least every ten seconds.
//
// A RateLimiter is safe for concurrent use. It runs a goroutine until shortly after the last call
// completes or is canceled. It corresponds to scripted Redis token buckets, which use the Redis
// clock.
type RateLimiter struct {
	node atomicNode
	new  bucketState

	mu      sync.Mutex
	line    []*tokenRequest // in the order of the calls
	serving bool            // the goroutine that serves them is running
	short   bool            // it waits until there are enough tokens for the first in line
	wake    chan struct{}

	// Owned by that goroutine.
	bucket bucket
	seen   content // the content that bucket.state comes from
	known  bool    // seen is the newest content, as far as is known
}

// tokenRequest is a call that takes tokens.
type tokenRequest struct {
	ctx   context.Context
	n     int
	waits bool
	began time.Time

	decided bool
	err     error
	done    chan struct{}
}

// NewRateLimiter returns the limiter at path, which need not exist. It does not contact the
// service. rate, in tokens per second, and burst must be positive. Share one RateLimiter per path
// within a process, because it tracks refill time locally.
func NewRateLimiter(c *client.Client, path string, rate float64, burst int) *RateLimiter {
	return &RateLimiter{
		node: atomicNode{c: c, path: path},
		new:  bucketState{Rate: rate, Burst: burst, Tokens: float64(burst)},
		wake: make(chan struct{}, 1),
	}
}

// Allow takes n tokens if they are available now and reports whether it did. Local waiters take
// priority. If ctx is done first, the tokens may still be taken.
//
// Allow fails with [client.ErrBadArguments] if n exceeds the burst or the limit is invalid,
// [ErrInvalid] if another program overwrote the node, or an error from [client.Client.Get],
// [client.Client.Set] or [client.Client.Create].
func (l *RateLimiter) Allow(ctx context.Context, n int) (bool, error) {
	err := l.submit(ctx, n, false)
	if err == errNotEnough {
		return false, nil
	}
	return err == nil, failed("allow", l.node.path, err)
}

// Wait blocks until it takes n tokens. If they cannot be available by ctx's deadline, it takes none
// and immediately returns an error wrapping context.DeadlineExceeded. If ctx is done, it returns
// ctx's cause, but an in-flight write may still take the tokens. Otherwise it fails like
// [RateLimiter.Allow].
func (l *RateLimiter) Wait(ctx context.Context, n int) error {
	return failedWaiting(l.node.c, "wait", l.node.path, l.submit(ctx, n, true))
}

// SetLimit changes the rate and burst for all processes, effective at their next request or within
// ten seconds for waiters. Existing tokens are kept up to the new burst. A node overwritten by
// another program is reset to an empty bucket. SetLimit fails with [client.ErrBadArguments] or an
// error from [client.Client.Get], [client.Client.Set] or [client.Client.Create].
func (l *RateLimiter) SetLimit(ctx context.Context, rate float64, burst int) error {
	return failed("limit", l.node.path, l.setLimit(ctx, bucketState{Rate: rate, Burst: burst}))
}

func (l *RateLimiter) setLimit(ctx context.Context, next bucketState) error {
	if err := next.validate(); err != nil {
		return l.invalidArgument(err.Error())
	}
	now, err := l.node.read(ctx)
	for swapped := false; err == nil && !swapped; {
		old, broken := decodeBucket(now.data)
		switch {
		case now.mzxid == 0:
			next.Tokens = float64(next.Burst)
		case broken != nil:
			next.Tokens, next.Limit = 0, int(now.mzxid) // a number that has not been used before
		default:
			next.Tokens, next.Taken, next.Limit = min(old.Tokens, float64(next.Burst)), old.Taken, old.Limit+1
		}
		now, swapped, err = l.node.compareAndSet(ctx, now.mzxid, next.encode(), nil, nil)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lookAgain()
	return err
}

// errNotEnough: there are not enough tokens now. It is never returned.
var errNotEnough = errors.New("not enough tokens")

func (l *RateLimiter) invalidArgument(detail string) error {
	return &Error{Op: "limit", Path: l.node.path, Err: client.ErrBadArguments, Detail: detail}
}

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
	if signal(l.wake); !l.serving {
		l.serving = true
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
	defer l.mu.Unlock()
	if at := slices.Index(l.line, r); at >= 0 {
		l.line = slices.Delete(l.line, at, at+1)
	}
	l.lookAgain()
}

// lookAgain makes the serving goroutine reevaluate the queue, since the outcome for its head may
// have changed. No request is rejected until it has. The caller must hold mu.
func (l *RateLimiter) lookAgain() {
	l.short = false
	signal(l.wake)
}

// serve serves the line until it is empty.
func (l *RateLimiter) serve() {
	for {
		l.mu.Lock()
		select {
		case <-l.wake: // it is for a request that is read now
		default:
		}
		if offline, changed := isOffline(l.node.c); offline && len(l.line) > 0 {
			l.mu.Unlock() // a write would be applied even if all callers gave up
			select {
			case <-changed:
			case <-l.wake:
			}
			continue
		}
		batch := slices.Clone(l.line)
		l.serving = len(batch) > 0
		l.mu.Unlock()
		if len(batch) == 0 {
			return
		}
		pause, err := l.takeTokens(batch)
		l.mu.Lock()
		for _, r := range batch {
			if err != nil {
				r.decided, r.err = true, err
			}
			if r.decided {
				close(r.done)
			}
		}
		l.line = slices.DeleteFunc(l.line, func(r *tokenRequest) bool { return r.decided })
		l.short = pause > 0 && len(l.wake) == 0
		l.mu.Unlock()
		if pause > 0 {
			l.sleep(pause)
		}
	}
}

// sleep waits until there can be enough tokens, the line has changed, or the client has ended.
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

// takeTokens takes tokens for all satisfiable requests in one write and returns how long the first
// remaining request must wait. It rejects a request only on the basis of freshly read state.
func (l *RateLimiter) takeTokens(batch []*tokenRequest) (time.Duration, error) {
	ctx := detach(batch[0].ctx) // a caller's context ends its wait, not the write for all
	// A new or infrequent caller cannot tell how long ago others took their tokens.
	mayProbe, taken := time.Since(l.bucket.at) > bucketIdleMin, l.bucket.state.Taken
	isNew := l.bucket.at.IsZero()
	for retry, fresh, lost := newBackoff(), false, false; ; {
		if !l.known {
			now, err := l.node.read(ctx)
			if err == nil {
				err = l.observe(now)
			}
			if err != nil {
				return 0, err
			}
			fresh = true
		}
		l.bucket.refill(time.Now())
		total, pause := l.bucket.allot(batch)
		switch {
		case total > 0:
			next := l.bucket.afterTaking(total)
			now, swapped, err := l.node.compareAndSet(ctx, l.seen.mzxid, next.encode(), nil, nil)
			if err != nil {
				l.known = false
				return 0, err
			}
			if swapped {
				l.bucket.take(total)
				l.seen = now
				return pause, nil
			}
			if err := l.observe(now); err != nil {
				return 0, err
			}
			if fresh, lost = true, true; l.bucket.level >= float64(total) {
				slept, _ := retry.wait(ctx) // ctx is never done
				l.known = !slept
			}
		case fresh && mayProbe && l.bucket.level < float64(l.bucket.state.Burst) && (isNew || l.bucket.state.Taken != taken):
			mayProbe = false
			if err := l.probe(ctx); err != nil {
				l.known = false
				return 0, err
			}
		case fresh && lost && pause > 0:
			l.known = false
			return pause + spread(batch, pause), nil
		case fresh:
			return pause, nil
		default:
			l.known = false
		}
	}
}

// spread returns a random addition to the pause after another process took the tokens first.
// Without it every waiter would write for every token. It adds at most half of the wait so far,
// and leaves half of the time to a deadline.
func spread(batch []*tokenRequest, pause time.Duration) time.Duration {
	var waited time.Duration
	most := bucketPauseMax
	for _, r := range batch {
		if r.decided {
			continue
		}
		waited = max(waited, time.Since(r.began))
		if deadline, limited := r.ctx.Deadline(); limited {
			most = min(most, time.Until(deadline)/2-pause)
		}
	}
	return rand.N(max(min(waited/2, most), 1))
}

// probe rewrites the node without taking tokens. The new mtime shows how long the bucket was idle.
func (l *RateLimiter) probe(ctx context.Context) error {
	state, err := decodeBucket(l.seen.data)
	if err != nil {
		return err
	}
	now, _, err := l.node.compareAndSet(ctx, l.seen.mzxid, state.probe(l.seen.mtimeMS).encode(), nil, nil)
	if err != nil {
		return err
	}
	return l.observe(now)
}

// observe updates the bucket by the content of the node. A bucket that does not exist yet is full.
func (l *RateLimiter) observe(now content) error {
	state, err := l.new, error(nil)
	if now.mzxid != 0 {
		state, err = decodeBucket(now.data)
	}
	if l.known = err == nil; !l.known {
		return err
	}
	l.bucket.observe(state.credited(now.mtimeMS), now.czxid == l.seen.czxid, time.Now())
	l.seen = now
	return nil
}

// allot grants tokens to requests in order, and returns the total granted and the delay for the
// first waiting request. It rejects requests that cannot be served in time. No request overtakes a
// waiting one.
func (b *bucket) allot(batch []*tokenRequest) (total int, pause time.Duration) {
	asked := 0 // by the requests that are served and those that wait
	for _, r := range batch {
		r.decided, r.err = true, nil
		wait := b.timeUntil(asked + r.n)
		deadline, limited := r.ctx.Deadline()
		switch {
		case r.ctx.Err() != nil:
			r.err = contextError(r.ctx)
		case r.n > b.state.Burst:
			r.err = fmt.Errorf("%w: %d tokens requested, but the burst is %d", client.ErrBadArguments, r.n, b.state.Burst)
		case pause == 0 && wait <= 0:
			total, asked = total+r.n, asked+r.n
		case !r.waits:
			r.err = errNotEnough
		case limited && b.at.Add(wait).After(deadline):
			r.err = fmt.Errorf("%w: tokens will be available in %v", context.DeadlineExceeded, wait.Round(time.Millisecond))
		default:
			r.decided, asked = false, asked+r.n
			if pause == 0 {
				pause = wait
			}
		}
	}
	return total, pause
}
