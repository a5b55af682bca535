package recipes

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/tokenbucket"
)

// legacyLimiter is the algorithm of 0.8.0, in which clients refill the bucket. A [RateLimiter] runs it
// below feature level 14, and while an older client uses the bucket. It must behave like those
// clients, so do not tune it. docs/older-releases.md lists its weaknesses.
//
// Each process credits locally measured time, minus 1% for clock drift, and subtracts the tokens
// taken by others. A new or infrequent caller that finds too few tokens spends one write to measure
// the bucket's idle time from server timestamps. Processes that compete queue in a [tokenLine].
type legacyLimiter struct {
	node atomicNode
	new  bucketState

	bucket bucket
	seen   content // the content that bucket.state comes from
	known  bool    // seen is the newest content, as far as is known

	others       tokenLine
	overtaken    bool          // another process has taken tokens since this one did
	latency      time.Duration // of its latest attempt to take tokens
	compareUntil time.Time     // the cluster could not draw a short time ago
	reported     client.Zxid   // the mzxid for which observe last returned errClusterRefills
}

// errClusterRefills means that other processes reserve from the bucket. It is returned only once
// per version of the node, because the bucket may be a copy from a cluster with a higher level.
var errClusterRefills = errors.New("the cluster refills the bucket")

// takeTokens takes tokens for all satisfiable requests in one write and returns how long the first
// remaining request must wait. It rejects a request only on the basis of freshly read state.
func (l *legacyLimiter) takeTokens(batch []*tokenRequest) (time.Duration, error) {
	ctx := detach(batch[0].ctx) // a caller's context ends its wait, not the write for all
	// A new or infrequent caller cannot tell how long ago others took their tokens.
	mayProbe, taken := time.Since(l.bucket.at) > bucketIdleMin, l.bucket.state.Taken
	isNew := l.bucket.at.IsZero()
	infrequent := mayProbe && batch[0].began.After(l.bucket.at)
	var (
		retry  = newBackoff()
		looked bool // the bucket was read for this batch
		fresh  bool // and that reading is not older than the requests
		lost   int  // draws that came too late
	)
	if l.seen.children > 0 { // the line has probably changed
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
			l.others.ahead = 0 // one call cannot find out whether the waiters are dead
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
		case total == 0 && !looked: // others may have credited more time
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

// look reads the bucket and its line from the connected server.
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

// canDraw reports whether the service can draw from the bucket. It cannot before DrawsMS, or if
// the node is missing or was edited by hand, until a conditional write has repaired it.
func (l *legacyLimiter) canDraw() bool {
	state, err := decodeBucket(l.seen.data)
	agreed := err == nil && state.DrawsMS != 0 && state.DrawsMS <= l.seen.mtimeMS
	inRange := state.Tokens <= float64(state.Burst) && state.Taken >= 0
	return agreed && inRange && bytes.Equal(state.encode(), l.seen.data) && !time.Now().Before(l.compareUntil)
}

// take takes n tokens and leaves the line. Unless it draws, any other write makes it conflict.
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
	l.latency = min(time.Since(began), tokenTurnMax) // an outage says nothing about the next write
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

// hasWaitedEnough reports whether r justifies a place in the line. A turn takes about two writes,
// during which a small bucket overflows, so a slow process must not get one for every token.
func (l *legacyLimiter) hasWaitedEnough(r *tokenRequest) bool {
	unused := 2*l.latency.Seconds() - float64(l.bucket.state.Burst-r.n)/l.bucket.state.Rate
	return time.Since(r.began).Seconds() >= tokenPatience*unused
}

// spread returns a random addition to the pause of a process that has lost tokens outside the line.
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

// observe updates the bucket by the content of the node. A bucket that does not exist yet is full.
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
// waiting one, and reserved tokens are left for other processes. If scarce is set, only requests that
// may wait are served.
func (b *bucket) allot(batch []*tokenRequest, reserved int, scarce bool) (total int, pause time.Duration) {
	asked := 0 // by the requests that are served and those that wait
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
