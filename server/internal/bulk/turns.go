package bulk

import (
	"context"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
)

const (
	// noticeEvery is the interval between a queued server's notices. It equals the lease renewal
	// interval, because the notices may have to renew the lease.
	noticeEvery = session.BeatEveryMS * time.Millisecond

	// If a write delays a notice by more than harmlessMax, server leases may have lapsed. The
	// server then keeps its turn for the excess time, up to restMax, so that clients can reconnect.
	harmlessMax = 1500 * time.Millisecond
	restMax     = 3 * time.Second

	// uploadRateMin is the slowest tolerated upload to the leader, in bytes per second. A server
	// keeps its turn, and renews its lease through notices, only for as long as its write would
	// take at this rate. After that its link to the leader may be broken, so the other servers must
	// proceed, and its lease must lapse so that clients move to them.
	uploadRateMin = 125_000
)

// An Announce function commits n to the log, and returns once it has been applied locally. Its
// entry must not wait behind the server's other entries. If renew is set, the entry must also renew
// the server's lease.
type Announce func(ctx context.Context, n state.Notice, renew bool) error

// turnTaker is the state of [Gate.Run].
type turnTaker struct {
	*Gate
	announce   Announce
	notices    uint64
	noticedAt  time.Time
	slowest    time.Duration // longest notice commit since this turn's write began
	renewUntil time.Time
}

// Run queues the server for a turn whenever a waiting write needs one. It returns when ctx is
// canceled or announce fails.
func (g *Gate) Run(ctx context.Context, announce Announce) error {
	t := &turnTaker{Gate: g, announce: announce}
	for queued := false; ; {
		var err error
		switch {
		case t.check(g.needsTurn):
			queued, err = true, t.takeTurn(ctx)
		case queued:
			queued, err = false, t.send(ctx, state.Notice{})
		default:
			select {
			case <-g.wake:
			case <-ctx.Done():
				err = ctx.Err()
			}
		}
		if err != nil {
			return err
		}
	}
}

// takeTurn joins the end of the queue, and returns when the turn is over.
func (t *turnTaker) takeTurn(ctx context.Context) error {
	if err := t.send(ctx, state.Notice{Queued: true}); err != nil {
		return err
	}
	if err := t.stayUntil(ctx, t.hasTurn); err != nil {
		return err
	}
	permit, err := t.offer(ctx)
	if permit == nil || err != nil {
		return err
	}
	t.slowest = 0
	t.renewUntil = time.Now().Add(time.Duration(permit.bytes) * time.Second / uploadRateMin)
	if err := t.stayUntil(ctx, func() bool { return t.turn == nil || time.Now().After(t.renewUntil) }); err != nil {
		return err
	}
	t.renewUntil = time.Time{}
	rested := time.Now().Add(min(t.slowest-harmlessMax, restMax))
	return t.stayUntil(ctx, func() bool { return !time.Now().Before(rested) })
}

// offer signals that a waiting write may now use this server's turn, and returns the permit of the
// write that does. It returns nil if no write does so within noticeEvery, or if the write has
// already ended.
func (t *turnTaker) offer(ctx context.Context) (*Permit, error) {
	t.mu.Lock()
	t.offered = true
	t.mu.Unlock()
	signal(t.opened)
	expires := time.Now().Add(noticeEvery)
	err := t.stayUntil(ctx, func() bool { return !t.offered || t.wanted == 0 || time.Now().After(expires) })
	t.mu.Lock()
	defer t.mu.Unlock()
	t.offered = false
	return t.turn, err
}

// stayUntil repeats the server's notice, which keeps its place in the queue, until done returns
// true. done is called with the gate's lock held.
func (t *turnTaker) stayUntil(ctx context.Context, done func() bool) error {
	for !t.check(done) {
		select {
		case <-t.wake:
		case <-time.After(noticeEvery - time.Since(t.noticedAt)):
			t.mu.Lock()
			rank := t.queue.rank()
			t.mu.Unlock()
			if err := t.send(ctx, state.Notice{Queued: true, Rank: rank}); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (t *turnTaker) check(condition func() bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return condition()
}

func (t *turnTaker) send(ctx context.Context, n state.Notice) error {
	t.notices++
	t.mu.Lock()
	began := t.mark()
	t.mu.Unlock()
	n.Number, t.noticedAt = t.notices, began.at
	err := t.announce(ctx, n, t.noticedAt.Before(t.renewUntil))
	t.slowest = max(t.slowest, time.Since(t.noticedAt))
	t.mu.Lock()
	defer t.mu.Unlock()
	// Measure the notice too. If another server's write has delayed it, the links are slow.
	t.measure(began, 0)
	return err
}
