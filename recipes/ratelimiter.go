package recipes

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
)

// A RateLimiter enforces a rate across processes, such as API calls per second. It behaves like one
// golang.org/x/time/rate.Limiter that they all share: a bucket refills at the given rate up to
// burst tokens, and each action takes one or more. In any interval, at most burst + rate × interval
// tokens are taken. For this bound, a token counts as taken at some instant during the Allow or
// Wait call that obtains it.
//
// The bucket is a node, created full and with its parents. The limit passed to [NewRateLimiter]
// applies only while it is used, and the node is deleted a minute after the bucket has refilled. If
// processes pass different limits, each call is subject to its own burst and to the lowest rate
// with which tokens were requested in the last 15 seconds.
//
// [RateLimiter.SetLimit] stores a limit permanently. A process that was given another limit then
// uses the stored one, and logs a warning to [log/slog.Default].
//
// The cluster refills the bucket. A caller that must wait reserves its tokens and sleeps until they
// have refilled, so a caller that hangs or dies wastes only the tokens it reserved. There are three
// differences from x/time/rate:
//
//   - The tokens of a canceled call go to the next call, in this process or another.
//   - A Wait for several tokens first lets them accumulate in the bucket and only then reserves
//     them, so that other processes' small calls succeed in the meantime. If those small calls use
//     most of the rate, the tokens do not accumulate. The Wait is then delayed by about two
//     seconds, or by a quarter of the time to its deadline if that is less.
//   - A Wait reserves only if earlier reservations are due within 30 seconds, plus a tenth of the
//     time that it has waited. That bounds how long killed processes delay the others. In a longer
//     queue, calls from different processes are served only roughly in order, and a Wait may notice
//     only later that it cannot meet its deadline.
//
// Client wall clocks do not matter. A server whose clock is wrong can add about one second's tokens.
// The bucket does not refill while the cluster is down.
//
// Taking tokens costs one write, which concurrent calls share. The first call, a wait or a denial
// usually costs a read. A wait of more than a quarter of a second also costs a watch and another
// read.
//
// A RateLimiter is safe for concurrent use, and serves its calls in order. It runs goroutines until
// shortly after the last call completes or is canceled.
type RateLimiter struct {
	node atomicNode
	new  tokenbucket.Bucket

	quiet atomic.Bool // a different stored limit was logged, or SetLimit was called

	mu      sync.Mutex
	line    []*tokenRequest // in the order of the calls
	served  chan struct{}   // closed when the serving goroutine exits; nil if it is not running
	short   bool            // the serving goroutine is waiting for tokens for the first request
	holding bool            // the serving goroutine holds a reservation
	wake    chan struct{}
	drained time.Time // while short is set, about when the waiting requests will have their tokens
	rate    float64   // the rate by which drained was computed

	rescheduled atomic.Bool // set by watchSchedule, and cleared by the serving goroutine

	// Owned by the serving goroutine.
	reserver     reserver
	stopWatching context.CancelFunc // stops watchSchedule; nil if it is not running
}

// tokenRequest is a call that takes tokens.
type tokenRequest struct {
	ctx   context.Context
	n     int
	waits bool
	began time.Time

	deadline time.Time // by when its tokens must be due; zero if there is no limit

	reserved bool // the cluster has granted its tokens
	decided  bool
	err      error
	done     chan struct{}
}

func (r *tokenRequest) pending() bool { return !r.decided && r.ctx.Err() == nil }

// timeLeft returns how much longer r may wait for its tokens.
func (r *tokenRequest) timeLeft() time.Duration {
	if !r.waits {
		return 0
	}
	if !r.deadline.IsZero() {
		return max(time.Until(r.deadline), 0)
	}
	return forever
}

// finish makes the call return err.
func (r *tokenRequest) finish(err error) {
	r.decided, r.err = true, err
	close(r.done)
}

// NewRateLimiter returns the limiter at /limiters/NAME, or at name if that starts with a slash. It
// need not exist. NewRateLimiter does not contact the service. rate, in tokens per second, and
// burst must be positive. Share one RateLimiter per path within a process, so that its calls share
// writes and reservations.
func NewRateLimiter(c *client.Client, name string, rate float64, burst int) *RateLimiter {
	node := atomicNode{c: c, path: layout.PathOf(layout.LimitersRoot, name)}
	full := fullBucket(rate, burst)
	l := &RateLimiter{node: node, new: full, wake: make(chan struct{}, 1)}
	l.reserver = newReserver(node, full, l.checkLimit)
	return l
}

// Allow takes n tokens if they are available now and reports whether it did. Tokens that are
// reserved, or that an earlier call on l is waiting for, do not count as available. If ctx is done
// first, the tokens may still be taken.
//
// Allow fails with [client.ErrBadArguments] if n exceeds the burst or the limit is invalid,
// [ErrInvalid] if the node holds something other than a limiter, or an error from
// [client.Client.Get], [client.Client.Set] or [client.Client.Create].
func (l *RateLimiter) Allow(ctx context.Context, n int) (bool, error) {
	granted, _, err := l.Attempt(ctx, n)
	return granted, err
}

// Attempt is like [RateLimiter.Allow], but with a refusal also returns a positive estimate of when
// the tokens will be available, as for a Retry-After header. Other callers may take them first.
func (l *RateLimiter) Attempt(ctx context.Context, n int) (granted bool, retryAfter time.Duration, err error) {
	retryAfter, err = l.take(ctx, n, 0)
	return retryAfter == 0 && err == nil, retryAfter, err
}

// take takes n tokens if they are available within wait, and otherwise returns a positive duration.
func (l *RateLimiter) take(ctx context.Context, n int, wait time.Duration) (retryAfter time.Duration, _ error) {
	err := l.submit(ctx, n, wait > 0, time.Now().Add(wait))
	if short, ok := err.(shortageError); ok {
		return max(time.Duration(short), time.Millisecond), nil
	}
	return 0, failed("allow", l.node.path, err)
}

// Wait blocks until it takes n tokens. If they cannot be available by ctx's deadline, it takes none
// and immediately returns an error wrapping context.DeadlineExceeded. If ctx is done, it returns
// ctx's cause and gives up its reservation. Otherwise it fails like [RateLimiter.Allow].
func (l *RateLimiter) Wait(ctx context.Context, n int) error {
	deadline, _ := ctx.Deadline()
	return failedWaiting(l.node.c, "wait", l.node.path, l.submit(ctx, n, true, deadline))
}

// TakeTokens takes n tokens from the limiter at path, for a caller that keeps no [RateLimiter], such
// as the HTTP gateway. It blocks if they are available within wait, which may be 0. Otherwise it takes
// none, and returns a positive estimate of when they will be available. It does not log a stored
// limit that differs from the given one, and fails like [RateLimiter.Allow].
//
// Unstable: not for applications; it may change in any release.
func TakeTokens(ctx context.Context, c *client.Client, path string, rate float64, burst, n int, wait time.Duration) (retryAfter time.Duration, _ error) {
	l := NewRateLimiter(c, path, rate, burst)
	l.quiet.Store(true)
	return l.take(ctx, n, wait)
}

// SetLimit stores a rate and burst permanently, for all processes. The new rate applies within a
// few round trips, although a Wait that has no reservation yet may take ten seconds to see a higher
// one. The bucket keeps its tokens, up to the new burst, and reserved tokens refill at the new
// rate. SetLimit fails like [RateLimiter.Allow], but also accepts a node whose data was cleared.
func (l *RateLimiter) SetLimit(ctx context.Context, rate float64, burst int) error {
	return failed("limit", l.node.path, l.setLimit(ctx, fullBucket(rate, burst)))
}

func (l *RateLimiter) setLimit(ctx context.Context, next tokenbucket.Bucket) error {
	if err := l.validateLimit(next); err != nil {
		return err
	}
	l.quiet.Store(true)
	err := l.storeLimit(ctx, next)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lookAgain()
	return err
}

// storeLimit stores the limit of next. It creates or adopts the bucket as needed.
func (l *RateLimiter) storeLimit(ctx context.Context, next tokenbucket.Bucket) error {
	c, path, request := l.node.c, l.node.path, tokenbucket.SetLimit(next.Rate, next.Burst)
	for {
		now, err := readBucket(ctx, l.node, local, true)
		switch {
		case err != nil:
			return err
		case now.czxid == 0:
			_, err = c.Multi(ctx, client.CreateOp(path, next.Encode(), client.ContainerParents()), plumbing.ReserveOp(path, request))
		default:
			_, err = c.Multi(ctx, plumbing.ReserveOp(path, request, client.IfCzxid(now.czxid)))
		}
		if !isConflict(err) {
			return err
		}
		if err := adoptBucket(ctx, l.node, next, true); err != nil {
			return err
		}
	}
}

func exceedsBurst(n int, burst int64) error {
	return fmt.Errorf("%w: %d tokens requested, but the burst is %d", client.ErrBadArguments, n, burst)
}

// A shortageError is the time until tokens are available, if a call cannot wait that long. It makes
// Allow return false.
type shortageError time.Duration

func (e shortageError) Error() string {
	return fmt.Sprintf("%v: tokens will be available in %v", e.Unwrap(), time.Duration(e).Round(time.Millisecond))
}

func (shortageError) Unwrap() error { return context.DeadlineExceeded }

func (l *RateLimiter) invalidArgument(detail string) error {
	return &Error{Op: "limit", Path: l.node.path, Err: client.ErrBadArguments, Detail: detail}
}
