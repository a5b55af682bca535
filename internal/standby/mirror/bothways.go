package mirror

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/wire"
)

const splitProblem = "both clusters accept writes; cox mirror promote --from in the promoted cluster makes its source read-only, and deletes nothing"

const unpairedProblem = "%s and %s have no record of each other, so both may accept writes; one was replaced, or its mirror " +
	"was forgotten. Keep clients away from one, and make it the standby with cox mirror reset"

// RunBothWays is like Run, but keeps running after a promotion. It mirrors to whichever side is the
// standby, and reports a problem while both are writable.
func (m *Mirror) RunBothWays(ctx context.Context) error {
	err := m.untilPromoted(ctx)
	for errors.Is(err, ErrPromoted) {
		m.announce(Event{string(standby.Promoted), "waiting for either cluster to be a standby"})
		m = m.awaitStandby(ctx)
		if m == nil {
			return nil
		}
		m.announce(Event{"direction", "mirroring from " + m.Source.Address + " to " + m.Target.Address})
		err = m.untilPromoted(ctx)
	}
	return err
}

// awaitStandby waits until one cluster is a standby of the other, and returns a mirror that copies
// to the standby. It returns nil once ctx is done.
func (m *Mirror) awaitStandby(ctx context.Context) (next *Mirror) {
	for {
		err := m.connected(ctx, func(l *link, ctx context.Context) error {
			s, err := newSwitchOver(ctx, l, Patience{})
			for err == nil {
				next, err = s.findStandby(ctx)
				if next != nil {
					return nil
				} else if err == nil {
					err = sleep.For(ctx, retryPause)
				}
			}
			return err
		})
		if next != nil || ctx.Err() != nil {
			return next
		}
		m.announce(Event{"problem", err.Error() + "; retrying"})
		if sleep.For(ctx, retryPause) != nil {
			return nil
		}
	}
}

// findStandby returns a mirror that copies to whichever side is a standby of the other, or nil if
// neither is.
func (s *switchOver) findStandby(ctx context.Context) (next *Mirror, _ error) {
	if err := s.read(ctx); err != nil {
		return nil, err
	}
	follows := s.to.followsLineageOf(s.from) || s.from.followsLineageOf(s.to)
	yields := s.to.yieldsTo(s.from) || s.from.yieldsTo(s.to)
	if !follows && !yields {
		s.announce(Event{"problem", fmt.Sprintf(unpairedProblem, s.Source.Address, s.Target.Address)})
		return nil, nil
	}
	split := s.from.is(wire.MirrorPromoted) && s.to.is(wire.MirrorPromoted)
	for _, d := range []*switchOver{s, s.back} {
		if !d.to.followsLineageOf(d.from) {
			continue
		}
		if err := d.reportSplit(ctx, split); err != nil {
			return nil, err
		}
		if split {
			s.announce(Event{string(standby.Split), splitProblem})
		}
		if d.to.is(wire.MirrorStandby) && d.to.follows(d.from) {
			next = d.back.Reversed()
			next.started = true
		}
	}
	return next, nil
}

// reportSplit sets or clears, in a promoted target's mirror record, the problem that both clusters
// accept writes.
func (s *switchOver) reportSplit(ctx context.Context, split bool) error {
	if !s.to.is(wire.MirrorPromoted) || split == (s.to.record.Problem != "") {
		return nil
	}
	report := wire.MirrorCommand{Action: wire.MirrorReportSplit}
	if split {
		report.Problem = splitProblem
	}
	err := s.send(ctx, report)
	if errors.Is(err, client.ErrMismatch) {
		return nil // the phase has changed
	}
	return err
}
