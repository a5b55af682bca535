package timing

import (
	"slices"
	"time"
)

// Relief decides when an impaired leader transfers leadership. Such a leader has damaged data or
// cannot accept connections: it still commits, but cannot bring a returning member up to date. The
// zero value is ready.
type Relief struct {
	since    time.Time // zero unless an impaired server leads
	attempts int
	backoff  backoff
}

// Failed records that the transfer to the latest successor did not happen.
func (r *Relief) Failed() { r.backoff.fail() }

// Successor returns the peer that self should transfer leadership to now, or 0.
func (r *Relief) Successor(now time.Time, self uint64, impaired bool, c Conditions) uint64 {
	if !impaired || c.Leader != self {
		r.since = time.Time{}
		return 0
	}
	if r.since.IsZero() {
		r.since = now
	}
	willing := slices.DeleteFunc(slices.Clone(c.Peers), func(p Peer) bool { return p.Unwilling })
	if len(willing) == 0 || now.Sub(r.since) < handoffAfter || !r.backoff.allow(now, handoffPauseMin, handoffPauseMax) {
		return 0
	}
	// Choose a different peer each time, because any one of them may be the member that cannot
	// catch up.
	r.attempts++
	return willing[r.attempts%len(willing)].ID
}
