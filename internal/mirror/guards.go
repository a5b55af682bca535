package mirror

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/wire"
)

// ErrOutdatedSource means that the source has handed its subtree to another cluster, or is doing so.
var ErrOutdatedSource = errors.New("the source may lack the latest writes")

// checkSourceCurrent fails with [ErrOutdatedSource] rather than replace the target with older data.
func (l *link) checkSourceCurrent(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	records, err := l.source.Mirrors(ctx, l.Source.Path)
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

// CanSwitch asks the source before a promotion, and reports whether [Mirror.Switch] can make the target
// writable instead. It fails if [Mirror.Supersede] would reject the source afterwards, and with a
// [SourceError] if it cannot open a session there.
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
		_, _, obstacle := plan(source, target)
		switch {
		case target.is(wire.MirrorPromoted):
		case obstacle == nil:
			can = true
		case target.record.Outgoing() && source.is(wire.MirrorPromoted): // the successor has the newer writes
			return obstacle
		case !target.pairedWith(source), source.is(wire.MirrorStandby) && !source.pairedWith(target):
			return obstacle
		}
		return nil
	})
	return can, err
}
