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
//	/limits/mail                  {"rate":10,"burst":20,"limit":0,"draws_ms":1,"tokens":3.5,"taken":1042}
//	/limits/mail/turn-0000000007  ephemeral: a process that waits, while several compete
//
// The first process stores its limit with a full bucket. All processes use the stored limit
// regardless of their own settings; [RateLimiter.SetLimit] changes it.
//
// In any interval, at most burst + rate × interval tokens are taken in total. A token counts as
// taken between its call and its write. Each process credits locally measured time, minus 1% for
// clock drift, and subtracts the tokens taken by others.
//
// A new or infrequent caller that finds too few tokens spends one write to measure the bucket's
// idle time from server timestamps, minus 100 ms. The bound therefore assumes that server clocks
// agree within 100 ms. A larger error adds at most rate × error tokens per measurement, up to the
// burst. Client wall clocks do not matter.
//
// Calls on one RateLimiter are served in order. Processes that compete for too few tokens queue, and
// leave enough for those ahead, so that distant processes and large requests get their turn. Queuing
// needs permission to create and delete nodes below the bucket.
//
// A process that hangs or dies in the queue delays the others until its tokens have refilled, plus up
// to two seconds. If it asked for several, it can block some of the others for as long as it stays in
// the queue, even after it resumes. A process that was passed, because it hung or needs a second for
// its turn, can starve for as long as the others use the whole rate. Give every Wait a deadline, and
// retry after a pause to get a new place.
//
// Allow leaves the tokens that queued processes need, so it can keep failing while they use the whole
// rate. If it must succeed beside such workers, divide the rate between two limiters.
//
// Taking tokens costs one write, and queuing another. Concurrent calls share a write. The first
// request, each denial and each wait also cost a read. At most burst tokens are taken per commit, so
// choose a burst of at least three commits' worth: 12 for 50 tokens per second at 80 ms.
//
// Below feature level 13, the writes of different processes conflict, and one succeeds per commit. A
// distant process can then starve. The same holds for five minutes after a client older than 0.7.0 has
// taken tokens, or an edit by hand has removed draws_ms.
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

	others       tokenLine
	overtaken    bool          // another process has taken tokens since this one did
	latency      time.Duration // of its latest attempt to take tokens
	compareUntil time.Time     // the cluster could not draw a short time ago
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
		new:  bucketState{Rate: rate, Burst: burst, DrawsMS: 1, Tokens: float64(burst)},
		wake: make(chan struct{}, 1),
	}
}

// Allow takes n tokens if they are available now and reports whether it did. Waiters take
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
// ten seconds for waiters. Stored tokens are kept up to the new burst, but those refilled since the
// last write are lost, so call it only when the limit changes. A bucket that is written constantly, or
// that another program overwrote, restarts empty. SetLimit fails with [client.ErrBadArguments] or an
// error from [client.Client.Get], [client.Client.Set] or [client.Client.Create].
func (l *RateLimiter) SetLimit(ctx context.Context, rate float64, burst int) error {
	return failed("limit", l.node.path, l.setLimit(ctx, bucketState{Rate: rate, Burst: burst, DrawsMS: 1}))
}

func (l *RateLimiter) setLimit(ctx context.Context, next bucketState) error {
	if err := next.validate(); err != nil {
		return l.invalidArgument(err.Error())
	}
	err := l.storeLimit(ctx, next)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lookAgain()
	return err
}

func (l *RateLimiter) storeLimit(ctx context.Context, next bucketState) error {
	now, err := l.node.read(ctx)
	for conflicts, swapped := 0, false; err == nil && !swapped; conflicts++ {
		old, broken := decodeBucket(now.data)
		switch {
		case now.mzxid == 0:
			next.Tokens = float64(next.Burst)
		case conflicts > 0 && old.Rate == next.Rate && old.Burst == next.Burst:
			return nil
		case broken != nil || conflicts >= counterConflictsMax: // constant draws leave no gap
			next.Tokens, next.Limit = 0, int(rand.Int32N(1<<30)) // no process has a level for that limit
			_, err = l.node.set(ctx, next.encode())
			return err
		default:
			next.Tokens, next.Taken = min(old.Tokens, float64(next.Burst)), old.Taken
			next.Limit, next.DrawsMS = old.Limit+1, old.DrawsMS
		}
		now, swapped, err = l.node.compareAndSet(ctx, now.mzxid, next.encode(), nil, nil)
	}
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
		if len(l.line) == 0 && l.others.place != nil {
			l.mu.Unlock()
			l.others.leave(l.node.c)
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
	previous, gone := l.others.watchPrevious(l.node)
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
