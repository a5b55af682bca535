package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/sleep"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// WaitDefault covers the session timeouts and lease TTLs that programs usually choose.
	WaitDefault = time.Minute

	// releaseGrace is how long holders may release their nodes before they are disconnected, which
	// costs a session timeout.
	releaseGrace = time.Second

	// expiryMargin is added to twice the holders' timeout, which elections can double for a lease, before
	// a switch-over gives up. It allows for the loss of a server.
	expiryMargin = 30 * time.Second

	// holdersPoll is the interval between checks for holders. Each is a write to the source.
	holdersPoll = 100 * time.Millisecond

	// switchLevel is state.LevelSwitch, whose package is too large to link into cox.
	switchLevel = 12
)

// ErrHolders means that a switch-over would have to wait too long for a session or lease.
var ErrHolders = errors.New("the source would stay read-only for too long")

// Patience says which of the source's sessions and leases a switch-over waits for.
type Patience struct {
	Wait  time.Duration // the longest timeout or TTL
	Force bool          // ignore those with a longer one, rather than fail with [ErrHolders]
}

// Switch makes the target writable and the source its standby, without losing a write. It starts from
// whatever an interrupted switch-over has left, in either direction, so the reversed mirror's Switch
// undoes it. After a failure it makes the source writable again, if that is still possible.
func (m *Mirror) Switch(ctx context.Context, p Patience) error {
	return m.connected(ctx, func(l *link, ctx context.Context) error {
		s, err := newSwitchOver(ctx, l, p)
		if err != nil {
			return err
		}
		if err := s.run(ctx); err != nil {
			return s.abandon(context.WithoutCancel(ctx), err)
		}
		return nil
	})
}

// ErrPromotedLater means that the source has been promoted again after its standby.
var ErrPromotedLater = errors.New("the source was promoted later, and may have the newer data")

// Supersede makes the source of a promoted standby read-only, and disconnects its holders. The source
// may have been restored from a backup since. force overrides [ErrPromotedLater].
func (m *Mirror) Supersede(ctx context.Context, force bool) error {
	return m.connected(ctx, func(l *link, ctx context.Context) error {
		s, err := newSwitchOver(ctx, l, Patience{Force: true})
		for err == nil || errors.Is(err, client.ErrMismatch) {
			if err = s.read(ctx); err != nil {
				break
			}
			switch source, target := s.from, s.to; {
			case source.is(wire.MirrorStandby) && source.follows(target), source.is(wire.MirrorSuperseded):
				return s.reportSplit(ctx, false)
			case !target.is(wire.MirrorPromoted) || !target.record.Source.Related(source.cluster) || target.record.SourcePath != source.Path:
				return fmt.Errorf("%s at %s was not promoted from %s at %s", target.Path, target.Address, source.Path, source.Address)
			case source.follows(target) && source.record.Fence > target.record.Fence && !force:
				return ErrPromotedLater
			case source.is(wire.MirrorFrozen):
				err = s.supersede(ctx)
			case !source.is(wire.MirrorPromoted):
				return fmt.Errorf("%s at %s is itself a standby", source.Path, source.Address)
			default:
				err = s.freeze(ctx)
			}
		}
		return err
	})
}

// A switchOver moves a subtree in one direction.
type switchOver struct {
	*link
	Patience
	from, to *site
	back     *switchOver // the other direction

	frozenAt time.Time // when this process first waited for holders
}

func newSwitchOver(ctx context.Context, l *link, p Patience) (*switchOver, error) {
	dialing, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	if err := l.dialSource(dialing); err != nil {
		return nil, err
	}
	s := &switchOver{link: l, Patience: p, from: &site{Side: l.Source}, to: &site{Side: l.Target}}
	s.back = &switchOver{link: &link{Mirror: l.Reversed(), source: l.target, target: l.source}, Patience: p, from: s.to, to: s.from, back: s}
	for _, direction := range []*switchOver{s, s.back} {
		b, err := direction.probe(ctx)
		if err != nil {
			return nil, err
		}
		direction.from.cluster = b.Source
	}
	return s, nil
}

// probe returns a batch that describes the source's cluster, and usually has no nodes.
func (s *switchOver) probe(ctx context.Context) (batch, error) {
	b, err := s.fetch(ctx, wire.Cluster{}, wire.Checkpoint{Zxid: s.source.LastZxid()})
	if failed, ok := errors.AsType[*SourceError](err); ok {
		err = fmt.Errorf("%s: %w", s.Source.Address, failed.Err)
	}
	return b, err
}

// read gets both records as they were at one instant.
func (s *switchOver) read(ctx context.Context) error {
	for {
		before := s.to.record
		if err := s.readSource(ctx); err != nil {
			return err
		}
		if err := s.back.readSource(ctx); err != nil {
			return err
		}
		if s.to.record.Phase == before.Phase && s.to.record.Settled == before.Settled {
			return nil
		}
	}
}

func (s *switchOver) readSource(ctx context.Context) error {
	record, err := s.record(ctx, s.source, s.Source.Path)
	if err != nil {
		return fmt.Errorf("%s: %w", s.Source.Address, err)
	}
	s.from.record = record
	return nil
}

func (s *switchOver) run(ctx context.Context) error {
	for {
		if err := s.read(ctx); err != nil {
			return err
		}
		next, back, err := plan(s.from, s.to)
		switch {
		case err != nil || next == finished:
			return err
		case back:
			err = s.back.take(ctx, next)
		default:
			err = s.take(ctx, next)
		}
		if err != nil && !errors.Is(err, client.ErrMismatch) { // a mirror or another switch-over may be faster
			return err
		}
	}
}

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
			if err := s.syncAccess(); err != nil {
				return err
			}
		}
		return s.awaitHolders(ctx)
	case promote:
		err := s.send(ctx, wire.MirrorCommand{Action: wire.MirrorPromote, Settled: s.to.record.Settled})
		if errors.Is(err, client.ErrNotReached) { // a resynchronization has begun since the read
			return nil
		}
		return err
	case reverse:
		return s.inReverse(s.reverse(ctx))
	case copyBack:
		return s.inReverse(s.back.carry(ctx))
	default:
		return s.thaw(ctx)
	}
}

// prepare does what it can while the source is still writable. The target catches up, so that draining
// it takes only a moment.
func (s *switchOver) prepare(ctx context.Context) error {
	now, err := s.probe(ctx)
	if err != nil {
		return err
	}
	if err := s.syncAccess(); err != nil {
		return err
	}
	if err := s.send(ctx, wire.MirrorCommand{Action: wire.MirrorReport}); err != nil { // needs the permission to promote
		return err
	}
	for s.to.is(wire.MirrorStandby) && !s.to.holds(now.Fence) {
		if err := s.carry(ctx); err != nil && !errors.Is(err, client.ErrMismatch) {
			return err
		}
		if err := s.back.readSource(ctx); err != nil {
			return err
		}
	}
	if !s.to.is(wire.MirrorStandby) {
		return ErrPromoted
	}
	target, err := s.back.probe(ctx) // a standby's level is at most its source's
	if err == nil && target.Level < switchLevel {
		return fmt.Errorf("a switch-over needs feature level %d in both clusters; see coxswain members level", switchLevel)
	}
	if err != nil {
		return err
	}
	return s.checkReversible(ctx)
}

// checkReversible fails if the source would reject the target's nodes because it protects them less.
// That depends on the clusters' logins and namespaces, so the first nodes stand for all.
func (s *switchOver) checkReversible(ctx context.Context) error {
	var listings [2]batch
	for i, direction := range []*switchOver{s, s.back} {
		var err error
		if listings[i], err = direction.fetch(ctx, wire.Cluster{}, wire.Checkpoint{Next: "/"}); err != nil {
			return err
		}
	}
	originals := map[string]znode.Delta{}
	for _, d := range listings[0].Deltas {
		originals[d.Path] = d
	}
	for _, d := range listings[1].Deltas {
		switch original, known := originals[d.Path]; {
		case !known:
		case d.Namespaced && !original.Namespaced:
			return fmt.Errorf("%s could not become the standby, because the subtree is in a namespace only at %s", s.Source.Address, s.Target.Address)
		case d.Private && !original.Private && d.Aversion == original.Aversion:
			return fmt.Errorf("%s could not become the standby, because it is open to anonymous clients; run cox access required there", s.Source.Address)
		}
	}
	return nil
}

// syncAccess brings the target's users up to date, if its mirror copies them.
func (s *switchOver) syncAccess() error {
	switch {
	case !s.to.record.Access:
		return nil
	case s.Access == nil:
		return errors.New("this mirror also copies the users, so its switch-over needs an administrator outside any namespace")
	}
	return s.copyAccess()
}

func (s *switchOver) reverse(ctx context.Context) error {
	s.announce(Event{string(standby.Promoted), s.Target.Address + " accepts writes; reversing the direction"})
	if s.to.record.Access {
		err := s.back.send(ctx, wire.MirrorCommand{Action: wire.MirrorClaimAccess})
		if err != nil && !errors.Is(err, client.ErrNodeExists) { // the source may get its users from elsewhere
			return err
		}
	}
	return s.back.start(ctx, wire.MirrorReset, s.from.record.Settled)
}

// inReverse explains a failure after the promotion.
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

// tellSource sends a step to the source.
func (s *switchOver) tellSource(ctx context.Context, c wire.MirrorCommand) error {
	c.Settled, c.WaitMS = s.from.record.Settled, s.Wait.Milliseconds()
	return s.back.send(ctx, c)
}

func (s *switchOver) freeze(ctx context.Context) error {
	next := wire.Successor{Cluster: s.to.cluster, Path: s.Target.Path, Address: s.Target.Address, Zxid: s.target.LastZxid()}
	err := s.tellSource(ctx, wire.MirrorCommand{Action: wire.MirrorFreeze, Successor: next, Force: s.Force})
	switch e, _ := errors.AsType[*client.Error](err); {
	case errors.Is(err, client.ErrNotEmpty):
		return fmt.Errorf("%w: %s", ErrHolders, e.Detail)
	case errors.Is(err, client.ErrNoNode), errors.Is(err, client.ErrUnimplemented):
		return fmt.Errorf("%s needs feature level %d to become read-only; see coxswain members level", s.Source.Address, switchLevel)
	case err == nil:
		s.announce(Event{string(standby.Switching), s.Source.Address + " is read-only"})
	}
	return err
}

// supersede does not wait for holders.
func (s *switchOver) supersede(ctx context.Context) error {
	return s.tellSource(ctx, wire.MirrorCommand{Action: wire.MirrorSupersede, Force: true})
}

// awaitHolders supersedes the source, or pauses if it still has holders.
func (s *switchOver) awaitHolders(ctx context.Context) error {
	if s.frozenAt.IsZero() {
		s.frozenAt = time.Now()
	}
	evict := time.Since(s.frozenAt) >= releaseGrace
	err := s.tellSource(ctx, wire.MirrorCommand{Action: wire.MirrorSupersede, Force: evict})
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

// abandon thaws the source after a failure, and adds the outcome to the failure's text. The target may
// be unreachable, but a switch-over cannot have promoted it while the source is only frozen.
func (s *switchOver) abandon(ctx context.Context, failure error) error {
	err := s.readSource(ctx)
	if err == nil && s.from.is(wire.MirrorFrozen) && s.from.yieldsTo(s.to) && s.to.is(wire.MirrorStandby) {
		if s.thaw(ctx) == nil {
			return failure
		}
	}
	if err == nil && !s.from.record.Outgoing() && !s.to.record.Outgoing() {
		return failure
	}
	return &UnfinishedError{failure}
}

// An UnfinishedError is a failure that may have left neither side of a switch-over writable.
type UnfinishedError struct{ Err error }

func (e *UnfinishedError) Error() string { return "the switch-over is unfinished: " + e.Err.Error() }
func (e *UnfinishedError) Unwrap() error { return e.Err }
