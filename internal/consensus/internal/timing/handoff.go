package timing

import "time"

const (
	// handoffGainMin is how much faster a commit must become to justify an election.
	handoffGainMin = 20 * time.Millisecond
	// A leader transfers leadership only after its disk has been much slower than the others' for
	// handoffAfter and for handoffSyncs syncs. The count is needed because an idle leader's last
	// measurement may be stale.
	handoffAfter = 5 * time.Second
	handoffSyncs = 8
	// The pause between two handoffs by one server doubles from handoffPauseMin to
	// handoffPauseMax. This stops flapping if leading is what makes a disk slow.
	handoffPauseMin = time.Minute
	handoffPauseMax = time.Hour
	// retryPauseMin is the pause after a transfer that failed. It doubles with each further failure.
	retryPauseMin = 2 * time.Second
)

// Handoff decides when a leader with a slow disk transfers leadership. The zero value is ready.
type Handoff struct {
	slowSince time.Time // when the leader's disk became much slower than the others', or zero
	slowFrom  uint64    // sync count at slowSince
	backoff   backoff
}

// backoff spaces leadership transfers.
type backoff struct {
	last          time.Time
	pause, before time.Duration // the current pause between transfers, and its previous value
	retry         time.Duration // replaces pause if the latest transfer failed
	failed        bool
}

// allow reports whether a transfer may start now. If so, it records the transfer and doubles the
// pause before the next one, keeping it between least and most.
func (b *backoff) allow(now time.Time, least, most time.Duration) bool {
	wait := b.pause
	if b.failed {
		wait = min(b.retry, most)
	}
	if now.Sub(b.last) < wait {
		return false
	}
	if now.Sub(b.last) > 2*most {
		b.pause = 0
	}
	b.retry = min(b.retry, most)
	if !b.failed {
		b.retry = 0
	}
	b.last, b.before, b.pause, b.failed = now, b.pause, min(max(2*b.pause, least), most), false
	return true
}

// fail undoes the doubling for the latest transfer and sets the retry pause instead. A failed
// transfer leaves the leader in place, and so cannot cause flapping.
func (b *backoff) fail() { b.pause, b.retry, b.failed = b.before, max(2*b.retry, retryPauseMin), true }

// Failed records that the transfer to the latest successor did not happen.
func (h *Handoff) Failed() { h.backoff.fail() }

// Successor returns the peer that self should transfer leadership to now, or 0. syncs counts the
// log syncs that self has completed.
func (h *Handoff) Successor(now time.Time, self uint64, c Conditions, syncs uint64) uint64 {
	best := betterLeader(c)
	if c.Leader != self || best == 0 {
		h.slowSince = time.Time{}
		return 0
	}
	if h.slowSince.IsZero() {
		h.slowSince, h.slowFrom = now, syncs
	}
	if now.Sub(h.slowSince) < handoffAfter || syncs-h.slowFrom < handoffSyncs || !h.backoff.allow(now, handoffPauseMin, handoffPauseMax) {
		return 0
	}
	h.slowSince = time.Time{}
	return best
}

// betterLeader returns the peer that would commit clearly faster than this server, or 0. A leader
// syncs its log while the entries travel to the followers, so its sync slows a commit only if it
// outlasts the round trip and the follower's sync.
func betterLeader(c Conditions) (best uint64) {
	if others, ok := c.othersSync(); !ok || c.Sync < slowFactor*others {
		return 0
	}
	limit := c.Sync - handoffGainMin
	for _, p := range c.Peers {
		if cost := p.RTT + p.Sync; !p.Unwilling && p.Sync > 0 && slowFactor*p.Sync <= c.Sync && cost < limit {
			best, limit = p.ID, cost
		}
	}
	return best
}
