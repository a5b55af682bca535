package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// releaseGrace is how long the source's clients get to release their ephemeral nodes before
	// they are disconnected. After a disconnect, the switch-over must wait for their sessions to
	// time out.
	releaseGrace = time.Second

	// A switch-over waits for the source's sessions and leases for at most twice [Patience].Wait
	// plus expiryMargin. The factor is needed because elections can double a lease's TTL, and the
	// margin allows for the loss of a server.
	expiryMargin = 30 * time.Second

	// holdersPoll is the interval between checks for sessions and leases that still own nodes in
	// the source. Each check is a write to the source.
	holdersPoll = 100 * time.Millisecond
)

func (s *switchOver) take(ctx context.Context, next step) error {
	switch next {
	case freeze:
		if err := s.prepare(ctx); err != nil {
			return err
		}
		return s.freeze(ctx)
	case drain:
		return s.carry(ctx)
	case supersede:
		if s.frozenAt.IsZero() && s.to.is(wire.MirrorStandby) {
			if err := s.freezeAccess(ctx); err != nil {
				return err
			}
			if err := s.syncAccess(ctx); err != nil {
				return err
			}
		}
		return s.awaitHolders(ctx)
	case promote:
		return s.promote(ctx)
	case reverse:
		return s.inReverse(s.reverse(ctx))
	case copyBack:
		return s.inReverse(s.back.carry(ctx))
	default:
		return s.thaw(ctx)
	}
}

func (s *switchOver) promote(ctx context.Context) error {
	c := wire.MirrorCommand{Action: wire.MirrorPromote, Settled: s.to.record.Settled}
	if err := s.addStamps(ctx, &c); err != nil {
		return err
	}
	// Copy the users once more before the promotion begins, because a right may have been revoked
	// during the wait for the source's sessions and leases.
	if s.to.is(wire.MirrorStandby) {
		if err := s.syncAccess(ctx); err != nil {
			return err
		}
		for _, name := range s.to.record.Revoked {
			s.announce(Event{"access", name + " was revoked at " + s.Target.Address + ", so it will be revoked in both clusters"})
		}
	}
	err := s.send(ctx, c)
	// ErrNotReached means that a resynchronization has begun since the target's record was read.
	// Return nil, so that the caller plans the next step again.
	if errors.Is(err, client.ErrNotReached) {
		return nil
	}
	return err
}

func (s *switchOver) reverse(ctx context.Context) error {
	s.announce(Event{string(standby.Promoted), s.Target.Address + " accepts writes; reversing the direction"})
	if err := s.freezeAccess(ctx); err != nil {
		return err
	}
	return s.back.start(ctx, wire.MirrorReset, s.from.record.Settled)
}

// inReverse adds context to a failure that occurred after the promotion.
func (s *switchOver) inReverse(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s accepts writes, but mirroring it to %s fails: %w", s.Target.Address, s.Source.Address, err)
}

// carry applies one batch to the target.
func (s *switchOver) carry(ctx context.Context) error {
	b, err := s.fetch(ctx, s.from.cluster, s.to.record.Checkpoint)
	if err != nil {
		return err
	}
	s.announceResync(&b.MirrorBatch)
	return s.apply(ctx, wire.MirrorApply, b)
}

// tellSource sends c, the command for a step of the switch-over, to the source.
func (s *switchOver) tellSource(ctx context.Context, c wire.MirrorCommand) error {
	c.Settled, c.WaitMS = s.from.record.Settled, s.Wait.Milliseconds()
	return s.back.send(ctx, c)
}

func (s *switchOver) freeze(ctx context.Context) error {
	next := wire.Successor{Cluster: s.to.cluster, Path: s.Target.Path, Address: s.Target.Address, Zxid: s.target.LastZxid()}
	next.Leases = s.to.record.Checkpoint.Leases
	err := s.tellSource(ctx, wire.MirrorCommand{Action: wire.MirrorFreeze, Successor: next, Force: s.Force})
	switch e, _ := errors.AsType[*client.Error](err); {
	case errors.Is(err, client.ErrNotEmpty):
		return fmt.Errorf("%w: %s", ErrHolders, e.Detail)
	case err == nil:
		s.announce(Event{string(standby.Switching), s.Source.Address + " is read-only"})
	}
	return err
}

// supersede makes the source give up the subtree permanently. It fails with [client.ErrNotEmpty]
// while sessions or leases that s must wait for still own nodes there. If evict is set, it evicts
// every session that owns an ephemeral node there. Leases are left to expire.
func (s *switchOver) supersede(ctx context.Context, evict bool) error {
	return s.tellSource(ctx, wire.MirrorCommand{Action: wire.MirrorSupersede, Force: evict})
}

// awaitHolders tries to supersede the source. If sessions or leases still own nodes there, it
// pauses so that the caller can try again.
func (s *switchOver) awaitHolders(ctx context.Context) error {
	if s.frozenAt.IsZero() {
		s.frozenAt = time.Now()
	}
	evict := time.Since(s.frozenAt) >= releaseGrace
	err := s.supersede(ctx, evict)
	if !errors.Is(err, client.ErrNotEmpty) {
		return err
	}
	if time.Since(s.frozenAt) > 2*s.Wait+expiryMargin {
		return fmt.Errorf("%w: an ephemeral node has outlasted its owner's timeout", ErrHolders)
	}
	if evict {
		s.announce(Event{string(standby.Switching), "waiting for the sessions and leases with ephemeral nodes to expire"})
	}
	return sleep.For(ctx, holdersPoll)
}

func (s *switchOver) thaw(ctx context.Context) error {
	err := s.tellSource(ctx, wire.MirrorCommand{Action: wire.MirrorThaw})
	if err == nil {
		s.announce(Event{"undone", s.Source.Address + " accepts writes again"})
	}
	return err
}
