package standby

import (
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

// StalledAfter is the lag beyond which a standby counts as stalled rather than following. It is
// longer than a leader election in either cluster takes.
const StalledAfter = 15 * time.Second

// State summarizes a mirror's record.
type State string

// The states. The target equals a past state of its source while it is Following or Stalled.
const (
	Following       State = "following"
	Stalled         State = "stalled"
	Resynchronizing State = "resynchronizing"
	Promoting       State = "promoting"
	Promoted        State = "promoted"
	Switching       State = "switching"
	Superseded      State = "superseded"
	Split           State = "split" // promoted, but a mirror has found the source writable too
)

// States lists all states.
var States = []State{Following, Stalled, Resynchronizing, Promoting, Promoted, Switching, Superseded, Split}

// StateOf returns the state of m at the time now.
func StateOf(m *wire.MirrorState, now time.Time) State {
	switch lag, known := Lag(m, now); {
	case m.Phase == wire.MirrorPromoted && m.Problem != "" && !Unconfirmed(m):
		return Split
	case m.Phase == wire.MirrorPromoted:
		return Promoted
	case m.Phase == wire.MirrorPromoting:
		return Promoting
	case m.Phase == wire.MirrorFrozen:
		return Switching
	case m.Phase == wire.MirrorSuperseded:
		return Superseded
	case !m.Checkpoint.Complete():
		return Resynchronizing
	case m.Problem != "" || !known || lag > StalledAfter:
		return Stalled
	}
	return Following
}

// Unconfirmed reports whether m is the record of a failover whose source is not yet known to be
// read-only or gone.
func Unconfirmed(m *wire.MirrorState) bool {
	return m.Phase == wire.MirrorPromoted && m.Problem == wire.UnconfirmedProblem
}

// Lag returns the age of the oldest source write that a standby may lack. It is unknown before the
// first copy is complete, and after a promotion.
func Lag(m *wire.MirrorState, now time.Time) (lag time.Duration, known bool) {
	return max(now.Sub(time.UnixMilli(m.SyncedMS)), 0), m.SyncedMS != 0 && m.Phase == wire.MirrorStandby
}
