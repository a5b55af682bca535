package mirror

import (
	"context"
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/wire"
)

// Reset makes the target a standby of the source, replacing its nodes and any earlier mirror. If the
// two clusters have shared their users, it replaces the target's users too. It applies the first batch;
// [Mirror.Run] copies the rest.
func (m *Mirror) Reset(ctx context.Context) error { return m.connected(ctx, (*link).reset) }

func (l *link) reset(ctx context.Context) error {
	s, err := newSwitchOver(ctx, l, Patience{})
	if err != nil {
		return err
	}
	if err := s.read(ctx); err != nil {
		return err
	}
	// A source that is superseded or follows the target is rejected later, for that reason.
	unusable := s.from.record.Outgoing() || s.from.is(wire.MirrorStandby) && s.from.follows(s.to)
	if l.KeepFailover && s.to.is(wire.MirrorPromoted) && s.to.record.Failover && !unusable {
		return ErrFailover
	}
	l.accessFirst = s.sharesAccess()
	if l.accessFirst && l.Access == nil {
		return errAccessNeeded
	}
	if l.accessFirst && !unusable && s.from.is(wire.MirrorPromoted) && s.from.followsLineageOf(s.to) {
		if err := s.warnOfUnmirroredRevocations(); err != nil {
			return err
		}
	}
	if err := l.start(ctx, wire.MirrorReset, 0); err != nil {
		return err
	}
	if err := s.reportSplitToSource(ctx, false); err != nil || !l.accessFirst {
		return err
	}
	if err := s.syncAccessBeforeNodes(ctx); err != nil {
		return err
	}
	if err := s.back.readSource(ctx); err != nil {
		return err
	}
	err = s.carry(ctx)
	if errors.Is(err, client.ErrMismatch) || lacksSpace(err) {
		// Either a concurrent Run has applied the batch first, or the batch does not fit and Run
		// will make room for it.
		return nil
	}
	return err
}
