package session

import (
	"time"

	"github.com/coxswain-io/coxswain/session"
)

// suspendMin is how much the wall clock must gain on the monotonic clock between two readings to
// indicate a system suspend. Smaller differences are treated as clock adjustments.
const suspendMin = time.Second

// clock is the monotonic clock that measures session validity. The runtime's clock stops during
// system suspend while the service's keeps running, so forward jumps of the wall clock are added to
// it. Setting the wall clock forward shortens validity, which is safe; setting it back has no
// effect.
type clock struct {
	wall, mono time.Time // as of the last reading
	reading    time.Duration
}

func (k *clock) start(now time.Time) { k.mono, k.wall = now, now.Round(0) }

// now returns the time since the start, rounded down to milliseconds.
func (k *clock) now(now time.Time) session.Mono {
	wall := now.Round(0)
	passed := now.Sub(k.mono)
	if ahead := wall.Sub(k.wall) - passed; ahead > suspendMin {
		passed += ahead
	}
	k.mono, k.wall = now, wall
	k.reading += max(passed, 0)
	return session.Mono(k.reading / time.Millisecond)
}

// reading reads the clock and records any lapse in validity. All reads must go through it, because
// a later reply can make the session valid again and hide the lapse.
func (s *Session) reading() session.Mono {
	reading := s.clock.now(s.now)
	if !s.belief.Valid(reading) {
		s.ready.Lapsed = true
	}
	return reading
}

// ValidFor returns how much longer the session is guaranteed to be alive; the result is negative
// once that time has passed. ok is false if the session was never valid.
func (s *Session) ValidFor(now time.Time) (left time.Duration, ok bool) {
	s.at(now)
	reading := s.reading()
	until, ok := s.belief.ValidUntil()
	return time.Duration(until-reading) * time.Millisecond, ok
}
