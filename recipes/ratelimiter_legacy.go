package recipes

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
)

// legacyLimiter is the algorithm of 0.8.0, in which clients refill the bucket. A [RateLimiter] runs
// it below feature level 14, and while an older client uses the bucket. It must behave like the
// older clients that it shares the bucket with, so do not tune it. docs/older-releases.md lists its
// weaknesses.
//
// Each process estimates the bucket's level. It adds the refill for the time elapsed on its own
// clock, minus 1% for clock drift, and subtracts the tokens taken by other processes. A new or
// infrequent caller that finds too few tokens spends one write to measure the bucket's idle time
// from server timestamps. Processes that compete queue in a [tokenLine].
type legacyLimiter struct {
	node atomicNode
	new  bucketState

	bucket bucket
	seen   content // the content that bucket.state comes from
	known  bool    // seen is believed to be current

	others    tokenLine
	overtaken bool          // another process took tokens after this one last did
	latency   time.Duration // duration of the latest write to take tokens
	// Use compare-and-set until this time, because the cluster recently rejected [client.DrawOp] as
	// unimplemented.
	compareUntil time.Time
	reported     client.Zxid // the mzxid for which observe last returned errClusterRefills
}

// errClusterRefills means that other processes use [client.ReserveOp] on the bucket. The caller
// then switches to the [reserver]. The error is returned only once per version of the node, because
// the bucket may have been copied from a cluster with a higher feature level. This cluster would
// then reject ReserveOp, and the limiter would switch back and forth forever.
var errClusterRefills = errors.New("the cluster refills the bucket")

// takeTokens takes tokens for all satisfiable requests in one write and returns how long the first
// remaining request must wait. The cached state may be stale, so a request is rejected only after
// the bucket has been reread or written.
func (l *legacyLimiter) takeTokens(batch []*tokenRequest) (time.Duration, error) {
	ctx := detach(batch[0].ctx) // one caller's cancellation must not abort the whole batch
	// A new or infrequent caller cannot tell how long ago others took their tokens.
	mayProbe, taken := time.Since(l.bucket.at) > bucketIdleMin, l.bucket.state.Taken
	isNew := l.bucket.at.IsZero()
	infrequent := mayProbe && batch[0].began.After(l.bucket.at)
	var (
		retry  = newBackoff()
		looked bool // the bucket was read for this batch
		fresh  bool // the state read is at least as recent as the requests
		lost   int  // DrawOp writes that lost a race for tokens
	)
	if l.seen.children > 0 { // the wait queue has probably changed
		l.known = false
	}
	for {
		if !l.known {
			if err := l.look(ctx); err != nil {
				return 0, err
			}
			looked = true
		}
		l.bucket.refill(time.Now())
		if infrequent && l.bucket.level >= float64(l.bucket.state.Burst) {
			// The bucket is full, so the waiters may be dead. One call is too short to detect that,
			// so ignore them.
			l.others.ahead = 0
		}
		total, pause := l.bucket.allot(batch, l.others.reserved(), lost >= drawsMax)
		rejects := slices.ContainsFunc(batch, func(r *tokenRequest) bool { return r.err != nil })
		waiter := slices.IndexFunc(batch, func(r *tokenRequest) bool { return r.waits && r.err == nil })
		competes := lost > 0 || total == 0 && (l.overtaken || l.others.ahead > 0)
		var err error
		switch {
		case total == 0 && rejects && !fresh:
			fresh = true
			err = l.node.c.Sync(ctx)
		case total == 0 && !looked:
			// Reread, since other processes may have refilled the bucket further.
		case total == 0 && mayProbe && l.bucket.level < float64(l.bucket.state.Burst) && (isNew || l.bucket.state.Taken != taken):
			mayProbe = false
			err = l.probe(ctx)
		case waiter >= 0 && competes && l.others.mayJoin() && l.hasWaitedEnough(batch[waiter]):
			l.others.join(ctx, l.node, batch[waiter].n)
		case total == 0 && pause > 0 && lost > 0 && l.others.place == nil:
			return pause + spread(batch, pause), nil
		case total == 0:
			return l.others.adjust(pause), nil
		default:
			draws := l.canDraw()
			if err = l.take(ctx, total, draws); err == nil {
				return pause, nil
			}
			fresh = true
			switch {
			case draws && errors.Is(err, client.ErrUnimplemented):
				l.compareUntil = time.Now().Add(compareFor)
				err = nil
			case draws && isConflict(err):
				lost++
				err = nil
			case isConflict(err):
				_, err = retry.wait(ctx)
			}
		}
		l.known = false
		if err != nil {
			return 0, err
		}
	}
}

// look reads the bucket and its wait queue from the connected server.
func (l *legacyLimiter) look(ctx context.Context) error {
	now, err := l.node.read(ctx, local)
	if err == nil {
		err = l.observe(now)
	}
	l.others.ahead = 0
	if err != nil || now.children == 0 {
		return err
	}
	return l.others.read(ctx, l.node, &l.bucket)
}

// canDraw reports whether tokens can be taken with [client.DrawOp]. DrawOp may not be used before
// the server time in the bucket's DrawsMS field. If the node is missing or was edited by hand, a
// conditional write must repair it first.
func (l *legacyLimiter) canDraw() bool {
	state, err := decodeBucket(l.seen.data)
	agreed := err == nil && state.DrawsMS != 0 && state.DrawsMS <= l.seen.mtimeMS
	inRange := state.Tokens <= float64(state.Burst) && state.Taken >= 0
	return agreed && inRange && bytes.Equal(state.encode(), l.seen.data) && !time.Now().Before(l.compareUntil)
}

// take takes n tokens and leaves the wait queue. If draws is true it uses [client.DrawOp];
// otherwise it uses compare-and-set, which conflicts with any concurrent write.
func (l *legacyLimiter) take(ctx context.Context, n int, draws bool) error {
	path, next := l.node.path, l.bucket.afterTaking(n).encode()
	write := client.SetOp(path, next, client.IfMzxid(l.seen.mzxid))
	if draws {
		write = client.DrawOp(path, next, int64(n), client.IfCzxid(l.seen.czxid))
	} else if l.seen.mzxid == 0 {
		write = client.CreateOp(path, next, client.Parents())
	}
	ops := append(l.others.leaveOps(), write)
	began := time.Now()
	results, err := l.node.c.Multi(droppable(ctx), ops...)
	// Cap the sample, because an outage does not predict the next write's latency.
	l.latency = min(time.Since(began), tokenTurnMax)
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Index < len(ops)-1 && l.others.forget(err) {
		return l.take(ctx, n, draws)
	}
	if err != nil {
		return err
	}
	l.others.place, l.others.ahead, l.others.unseen = nil, 0, 0
	written := results[len(ops)-1]
	if draws && !bytes.Equal(written.Data, next) {
		expected := l.bucket.state.Taken + int64(n)
		err = l.observe(contentOf(written.Data, written.Stat))
		l.others.unseen = int(min(l.bucket.state.Taken-expected, int64(l.bucket.state.Burst/2)))
		return err
	}
	l.bucket.take(n)
	l.seen, l.overtaken = contentOf(next, written.Stat), false
	return nil
}

// hasWaitedEnough reports whether r has waited long enough to join the wait queue. Serving a queued
// process takes about two writes, during which a small bucket overflows and wastes tokens. A
// process with slow writes must therefore not queue for every token, or it would lower the rate for
// all processes.
func (l *legacyLimiter) hasWaitedEnough(r *tokenRequest) bool {
	unused := 2*l.latency.Seconds() - float64(l.bucket.state.Burst-r.n)/l.bucket.state.Rate
	return time.Since(r.began).Seconds() >= tokenPatience*unused
}

// spread returns jitter to add to the pause of an unqueued process that lost a race for tokens.
// Without it, every waiter would write for every token. The jitter is at most half of the time
// waited so far, and does not extend the pause beyond half of the time to any deadline.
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

// probe rewrites the node without taking tokens. The difference between the node's new and previous
// mtime shows how long the bucket was idle.
func (l *legacyLimiter) probe(ctx context.Context) error {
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

// observe updates the bucket from the node's content. A bucket that does not exist yet is full.
func (l *legacyLimiter) observe(now content) error {
	if b, _ := tokenbucket.Parse(now.data); b.Reserves() && now.mzxid != l.reported {
		l.reported = now.mzxid
		return errClusterRefills
	}
	state, err := l.new, error(nil)
	if now.mzxid != 0 {
		state, err = decodeBucket(now.data)
	}
	l.known = err == nil
	if !l.known {
		return err
	}
	if now.czxid == l.seen.czxid && state.Taken != l.bucket.state.Taken {
		l.overtaken = true
	}
	l.bucket.observe(state.credited(now.mtimeMS), now.czxid == l.seen.czxid, time.Now())
	l.seen = now
	return nil
}

// allot grants tokens to requests in order, and returns the total granted and the delay for the
// first waiting request. It rejects requests that cannot be served in time. No request overtakes a
// waiting one. The reserved argument is the number of tokens to leave for other processes. If
// scarce is set, only Wait requests are granted tokens, and Allow requests are rejected.
func (b *bucket) allot(batch []*tokenRequest, reserved int, scarce bool) (total int, pause time.Duration) {
	asked := 0 // tokens needed by the granted and waiting requests so far
	for _, r := range batch {
		r.decided, r.err = true, nil
		wait := b.timeUntil(reserved + asked + r.n)
		deadline, limited := r.ctx.Deadline()
		switch {
		case r.ctx.Err() != nil:
			r.err = contextError(r.ctx)
		case r.n > b.state.Burst:
			r.err = exceedsBurst(r.n, int64(b.state.Burst))
		case pause == 0 && wait <= 0 && (r.waits || !scarce):
			total, asked = total+r.n, asked+r.n
		case !r.waits:
			r.err = errNotEnough
		case limited && b.at.Add(wait).After(deadline):
			r.err = exceedsDeadline(wait)
		default:
			r.decided, asked = false, asked+r.n
			if pause == 0 {
				pause = wait
			}
		}
	}
	return total, pause
}

// storeLimit stores a new limit. It uses only l.node, so any goroutine may call it.
func (l *legacyLimiter) storeLimit(ctx context.Context, next bucketState) error {
	now, err := l.node.read(ctx)
	for conflicts, swapped := 0, false; err == nil && !swapped; conflicts++ {
		old, broken := decodeBucket(now.data)
		switch {
		case now.mzxid == 0:
			next.Tokens = float64(next.Burst)
		case conflicts > 0 && old.Rate == next.Rate && old.Burst == next.Burst:
			return nil
		case broken != nil || conflicts >= counterConflictsMax:
			// Overwrite unconditionally, since continuous draws could starve a compare-and-set.
			// A random Limit makes every process discard its estimate of the bucket's level.
			next.Tokens, next.Limit = 0, int(rand.Int32N(1<<30))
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
