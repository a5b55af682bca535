package bulk

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
)

const (
	// noticeEvery is the pause between a queued server's notices, which may have to renew its lease.
	noticeEvery = session.BeatEveryMS * time.Millisecond

	// A write that delayed a notice by more than harmlessMax may have let leases lapse. It is followed
	// by a pause as long as the excess, up to restMax, in which clients reconnect.
	harmlessMax = 1500 * time.Millisecond
	restMax     = 3 * time.Second

	// uploadRateMin, in bytes per second, bounds how long a write keeps the turn while notices
	// pass it. After that the path to the leader may be broken: the other servers must proceed, and
	// the lease must lapse so that clients move to them.
	uploadRateMin = 125_000
)

// Announce commits n, and returns once it has been applied locally. The entry must not wait behind
// the server's other entries, and also renews the server's lease if renew is set.
type Announce func(ctx context.Context, n state.Notice, renew bool) error

// turnTaker is the state of [Gate.Run].
type turnTaker struct {
	*Gate
	announce   Announce
	notices    uint64
	noticedAt  time.Time
	slowest    time.Duration // of the notices since the turn's write was granted
	renewUntil time.Time
	turns      int
}

// Run takes turns for the waiting writes until ctx is canceled or announce fails.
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
	if err := t.stayUntil(ctx, t.queue.first); err != nil {
		return err
	}
	t.turns++
	for ticket := t.grantNext(); ticket != nil; ticket = t.grantNext() {
		t.slowest = 0
		t.renewUntil = time.Now().Add(time.Duration(ticket.bytes) * time.Second / uploadRateMin)
		over := func() bool { return ticket.state != inFlight || time.Now().After(t.renewUntil) }
		if err := t.stayUntil(ctx, over); err != nil {
			return err
		}
		t.renewUntil = time.Time{}
		if t.check(func() bool { return ticket.state != canceled }) {
			rested := time.Now().Add(min(t.slowest-harmlessMax, restMax))
			return t.stayUntil(ctx, func() bool { return !time.Now().Before(rested) })
		}
	}
	return nil
}

// grantNext grants a waiting ticket, or returns nil if none needs a turn. Every other turn goes to
// the oldest, which bounds the wait. The rest are drawn by lot, because a client that gives up and
// retries every few seconds might never become the oldest.
func (t *turnTaker) grantNext() *Ticket {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.needsTurn() {
		return nil
	}
	next := 0
	if t.turns%2 == 0 {
		next = rand.IntN(len(t.waiting))
	}
	ticket := t.grant(next)
	ticket.inTurn = true
	t.inTurn += ticket.bytes
	return ticket
}

// stayUntil keeps the server's place in the queue until done, which runs under the gate's lock,
// returns true.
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
	n.Number, t.noticedAt = t.notices, time.Now()
	err := t.announce(ctx, n, t.noticedAt.Before(t.renewUntil))
	took := time.Since(t.noticedAt)
	t.slowest = max(t.slowest, took)
	t.mu.Lock()
	defer t.mu.Unlock()
	// A notice that waited behind another server's write shows that the links are slow.
	t.window.commit(time.Now(), horizon(t.log.Round()), took, 0)
	return err
}
