package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/wire"
)

// ErrOutdatedSource means that the source has handed its subtree to another cluster, or is doing so.
var ErrOutdatedSource = errors.New("the source may lack the latest writes")

// ErrStopped means that a switch-over would copy changes that no running mirror is copying. The mirror
// may have been stopped to protect the standby from them.
var ErrStopped = errors.New("the mirror is stopped or stalled, and the source has changed since")

// stoppedAfter is how long a checkpoint may stand still before its mirror counts as stopped.
const stoppedAfter = 5 * heartbeatInterval

// checkSourceCurrent fails with [ErrOutdatedSource] if the source has handed over its subtree, so
// that the target is not replaced with older data.
func (l *link) checkSourceCurrent(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	records, err := plumbing.Mirrors(ctx, l.source, l.Source.Path)
	if err != nil {
		return &SourceError{err}
	}
	for _, m := range records {
		if m.Outgoing() {
			return fmt.Errorf("%w: %s at %s is read-only in favor of %s", ErrOutdatedSource, m.Path, l.Source.Address, m.Successor.Address)
		}
	}
	return nil
}

// CanSwitch checks the source before a promotion, and reports whether [Mirror.Switch] can make the
// target writable instead. It returns an error if [Mirror.Supersede] would reject the source after
// the promotion, a [SourceError] if it cannot open a session at the source, and [ErrStopped] if no
// running mirror is copying the source's changes.
func (m *Mirror) CanSwitch(ctx context.Context) (can bool, _ error) {
	err := m.connected(ctx, func(l *link, ctx context.Context) error {
		s, err := newSwitchOver(ctx, l, Patience{})
		if err != nil {
			return err
		}
		if err := s.read(ctx); err != nil {
			return err
		}
		source, target := s.from, s.to
		next, _, obstacle := plan(source, target)
		switch {
		case target.is(wire.MirrorPromoted):
		case obstacle == nil && next == freeze:
			err := s.awaitMirror(ctx)
			can = err == nil
			return err
		case obstacle == nil:
			can = true
		case target.record.Outgoing() && source.is(wire.MirrorPromoted):
			// The target has already handed the subtree over to the source, so the source has the
			// newer writes.
			return obstacle
		case !target.pairedWith(source), source.is(wire.MirrorStandby) && !source.pairedWith(target):
			return obstacle
		}
		return nil
	})
	return can, err
}

// awaitMirror waits until a running mirror has brought the target up to the source's current state.
// It copies nothing itself.
func (s *switchOver) awaitMirror(ctx context.Context) error {
	goal := s.source.LastZxid()
	if current, err := s.targetIsCurrent(ctx); current || err != nil {
		return err
	}
	advanced := time.Now()
	for !s.to.holds(goal) {
		if time.Since(advanced) > stoppedAfter {
			return ErrStopped
		}
		if err := sleep.For(ctx, pollInterval); err != nil {
			return err
		}
		before := s.to.record.Checkpoint
		if err := s.back.readSource(ctx); err != nil {
			return err
		}
		if s.to.record.Checkpoint != before {
			advanced = time.Now()
		}
	}
	return nil
}

// targetIsCurrent reports whether the target is up to date, so that a mirror would find neither
// nodes nor users to copy.
func (s *switchOver) targetIsCurrent(ctx context.Context) (bool, error) {
	b, err := s.fetch(ctx, s.from.cluster, s.to.record.Checkpoint)
	if err != nil || !b.Current || !b.To.Complete() || b.Listed != "" || len(b.Deltas) > 0 {
		return false, err
	}
	if s.Access == nil || !s.sharesAccess() {
		return true, nil
	}
	differences, err := s.Access.Differences(s.source, s.target)
	return err == nil && differences == 0, err
}
