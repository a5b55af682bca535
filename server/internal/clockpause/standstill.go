package clockpause

import "github.com/coxswain-io/coxswain/session"

const (
	// The clock pauses only if at least missedMin sessions are detached and, at the current rate,
	// all of them will have reattached within returnChecks checks (four minutes).
	missedMin    = 20
	returnChecks = 480

	// paceChecks is the number of checks over which the reattachment rate is averaged. An average
	// is needed because, under overload, seconds may pass without any session reattaching.
	paceChecks = 8

	// standstillMaxMS is the budget for pausing the clock. The budget recovers by one millisecond
	// for every standstillRefill milliseconds during which the clock runs.
	standstillMaxMS  = 120_000
	standstillRefill = 8
)

// Standstill pauses the session clock while many sessions are reattaching. After a server fails,
// thousands of clients may need longer than their timeout to reconnect. Pausing is always safe,
// because it only delays expiry.
type Standstill struct {
	seen  uint64 // sessions reattached as of the last check
	pace  uint64 // decaying sum of recent reattachments
	spent int64  // milliseconds of standstillMaxMS that are used up
}

// Check reports whether the clock pauses until the next check. returned counts reattachments since
// startup, missing is the number of detached sessions, and passed the time since the last check.
func (s *Standstill) Check(returned uint64, missing int, passed session.Mono) bool {
	s.pace = s.pace*(paceChecks-1)/paceChecks + returned - s.seen
	s.seen = returned
	// s.pace/paceChecks estimates the reattachments per check. Do not pause if few sessions are
	// detached, if they are returning too slowly, or if the budget is used up.
	if missing < missedMin || s.pace*returnChecks/paceChecks < uint64(missing) || s.spent+int64(passed) > standstillMaxMS {
		s.spent = max(0, s.spent-int64(passed)/standstillRefill)
		return false
	}
	s.spent += int64(passed)
	return true
}
