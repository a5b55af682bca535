package recipes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// takeTokens takes tokens for all satisfiable requests in one write and returns how long the first
// remaining request must wait. It rejects a request only on the basis of freshly read state.
func (l *RateLimiter) takeTokens(batch []*tokenRequest) (time.Duration, error) {
	ctx := detach(batch[0].ctx) // a caller's context ends its wait, not the write for all
	// A new or infrequent caller cannot tell how long ago others took their tokens.
	mayProbe, taken := time.Since(l.bucket.at) > bucketIdleMin, l.bucket.state.Taken
	isNew := l.bucket.at.IsZero()
	if batch[0].began.Sub(l.bucket.at) > bucketIdleMin || !batch[0].waits {
		l.reserver.endWait() // otherwise the call continues a wait that timed out
	}
	var (
		retry  = newBackoff()
		looked bool // the bucket was read for this batch
		fresh  bool // and that reading is not older than the requests
		lost   int  // draws that came too late
	)
	if l.seen.children > 0 && l.reserver.own == nil { // another process may have a reservation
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
		total, pause := l.bucket.allot(batch, min(l.reserver.toLeave(), l.bucket.state.Burst), lost >= drawsMax)
		rejects := slices.ContainsFunc(batch, func(r *tokenRequest) bool { return r.err != nil })
		var err error
		switch {
		case total == 0 && rejects && !fresh:
			fresh = true
			err = l.node.c.Sync(ctx)
		case total == 0 && !looked: // others may have credited more time
		case total == 0 && mayProbe && l.bucket.level < float64(l.bucket.state.Burst) && (isNew || l.bucket.state.Taken != taken):
			mayProbe = false
			err = l.probe(ctx)
		case total == 0:
			return l.prepareWait(ctx, batch, pause), nil
		default:
			draws := l.canDraw()
			if err = l.take(ctx, total, draws); err == nil {
				return l.prepareWait(ctx, batch, pause), nil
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

// look reads the bucket and its reservation from the connected server.
func (l *RateLimiter) look(ctx context.Context) error {
	now, err := l.node.read(ctx, local)
	if err == nil {
		err = l.observe(now)
	}
	l.reserver.read(ctx, now)
	return err
}

// canDraw reports whether the service can draw from the bucket. It cannot if the node is missing or
// was edited by hand, until one conditional write has repaired it.
func (l *RateLimiter) canDraw() bool {
	state, err := decodeBucket(l.seen.data)
	agreed := err == nil && state.DrawsMS != 0 && state.DrawsMS <= l.seen.mtimeMS
	inRange := state.Tokens <= float64(state.Burst) && state.Taken >= 0
	return agreed && inRange && bytes.Equal(state.encode(), l.seen.data) && !time.Now().Before(l.compareUntil)
}

// take takes n tokens and ends its reservation. Unless it draws, any other write makes it conflict.
func (l *RateLimiter) take(ctx context.Context, n int, draws bool) error {
	path, next := l.node.path, l.bucket.afterTaking(n).encode()
	write := client.SetOp(path, next, client.IfMzxid(l.seen.mzxid))
	if draws {
		write = client.DrawOp(path, next, int64(n), client.IfCzxid(l.seen.czxid))
	} else if l.seen.mzxid == 0 {
		write = client.CreateOp(path, next, client.Parents())
	}
	ops := append(l.reserver.releaseOps(), write)
	results, err := l.node.c.Multi(droppable(ctx), ops...)
	if refused, ok := errors.AsType[*client.Error](err); ok && len(ops) > 1 && refused.Index == 0 &&
		(isConflict(err) || errors.Is(err, client.ErrNoAuth)) {
		l.reserver.released(err)
		return l.take(ctx, n, draws)
	}
	if err != nil {
		return err
	}
	l.reserver.released(nil)
	l.reserver.took()
	written := results[len(ops)-1]
	if draws && !bytes.Equal(written.Data, next) {
		return l.observe(contentOf(written.Data, written.Stat))
	}
	l.bucket.take(n)
	l.seen = contentOf(next, written.Stat)
	return nil
}

// prepareWait returns when to look at the bucket again, if the first waiting request of batch
// expects its tokens after pause. It reserves them if the process is starving.
func (l *RateLimiter) prepareWait(ctx context.Context, batch []*tokenRequest, pause time.Duration) time.Duration {
	first := slices.IndexFunc(batch, func(r *tokenRequest) bool { return !r.decided })
	if first < 0 {
		return 0
	}
	n, began := batch[first].n, time.Now()
	urgent := batch[first].isUrgent() && l.overtakenAt.After(batch[first].began)
	l.reserver.wait(ctx, n, urgent, l.bucket.state)
	if l.reserver.own != nil {
		// Time is credited only from when the last taking was seen, so look several times.
		look := l.bucket.state.timeToEarn(float64(n)) / reservationLooks
		return max(min(pause, look, reservationRenewal)-time.Since(began), time.Millisecond)
	}
	// A winner pauses longer too, or it would win every race. The bucket must not overflow meanwhile.
	var window time.Duration
	if l.reserver.waitedBefore && time.Since(l.overtakenAt) < bucketPauseMax {
		spare := float64(l.bucket.state.Burst-n) / 2
		window = l.bucket.state.timeToEarn(min(spare, spreadRequests*float64(n)))
	}
	// Losers back off, or each of them would write for every token. A larger request has not lost
	// when others take a few tokens, and the bucket would overflow while it paused.
	if n == 1 && l.overtakenAt.After(l.reserver.waitingSince) || l.reserver.toLeave() > 0 {
		window = max(window, time.Since(batch[first].began)/2)
	}
	if window > 0 {
		l.known = false
	}
	return pause + spread(batch, pause, window)
}

// spread returns a random addition to pause, within window. It leaves half of the time to a deadline.
func spread(batch []*tokenRequest, pause, window time.Duration) time.Duration {
	window = min(window, spreadMax)
	for _, r := range batch {
		if deadline, limited := r.ctx.Deadline(); limited && !r.decided {
			window = min(window, time.Until(deadline)/2-pause)
		}
	}
	return rand.N(max(window, 1))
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
	if now.czxid == l.seen.czxid && state.Taken != l.bucket.state.Taken {
		l.overtakenAt = time.Now()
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
			r.err = fmt.Errorf("%w: %d tokens requested, but the burst is %d", client.ErrBadArguments, r.n, b.state.Burst)
		case pause == 0 && wait <= 0 && (r.waits || !scarce):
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
