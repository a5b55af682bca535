package bulk

import (
	"math"
	"time"
)

// The base of a window, which even an idle server may send.
const (
	baseSlow    = 64 << 10   // three servers at 4 Mbit/s commit theirs in 0.8 s
	baseUnknown = 256 << 10  // together about one large write
	baseFast    = 1100 << 10 // the largest value, with its request

	// overlapUnknown is the largest write that may overlap another server's turn on unmeasured links.
	// At 4 Mbit/s, the two writes then take about 6 s, which leases survive.
	overlapUnknown = 384 << 10

	// baseLasts is how long a write shows that the links are slow or fast.
	baseLasts = time.Minute
	// fastShare is how many writes like it must fit into the horizon for a write to count as fast.
	fastShare = 3
)

const (
	// backlogMax is how long the writes that windows admit may delay a commit.
	backlogMax = 500 * time.Millisecond

	// horizonMax bounds the horizon on slow disks. A renewal must commit within about that time.
	horizonMax = 2 * time.Second

	// slowExcess is how much longer than the horizon a write takes if it endangers leases.
	slowExcess = 1500 * time.Millisecond
)

// horizon returns the period whose commits make up a window. round is the duration of a small commit
// at the leader; a follower's takes up to twice as long.
func horizon(round time.Duration) time.Duration { return min(backlogMax+2*round, horizonMax) }

// window estimates the bytes that a server can have in flight without delaying others.
type window struct {
	committed float64 // decays with the horizon as its time constant
	at        time.Time

	slowAt, fastAt time.Time // of the latest such write

	// wide is set if, at the rate of the latest write over baseUnknown, no write endangers leases.
	wide bool
}

func (w *window) recent(now time.Time, horizon time.Duration) float64 {
	return w.committed * math.Exp(-float64(now.Sub(w.at))/float64(horizon))
}

// commit records a write. Of one that took longer than the horizon, only the last part is recent.
func (w *window) commit(now time.Time, round, took time.Duration, bytes int) {
	horizon := horizon(round)
	transfer := took - round // slow disks and long links do not make a link narrow
	share := float64(horizon) / float64(max(took, horizon))
	w.committed = w.recent(now, horizon) + share*float64(bytes)
	w.at = now
	if bytes > baseUnknown {
		w.wide = transfer*baseFast <= (horizon+slowExcess)*time.Duration(bytes)
	}
	if took > horizon+slowExcess {
		w.slowAt = now
	} else if bytes > baseUnknown && fastShare*transfer*baseFast <= horizon*time.Duration(bytes) {
		w.fastAt = now
	}
}

// slow reports whether the links have been slow, and not fast since.
func (w *window) slow(now time.Time) bool {
	return now.Sub(w.slowAt) < baseLasts && w.slowAt.After(w.fastAt)
}

// mayOverlap reports whether leases survive a write of the given size beside another server's.
func (w *window) mayOverlap(now time.Time, bytes int) bool {
	return !w.slow(now) && (w.wide || bytes <= overlapUnknown)
}

func (w *window) size(now time.Time, horizon time.Duration) int {
	base := baseUnknown
	if w.slow(now) {
		base = baseSlow
	} else if now.Sub(w.fastAt) < baseLasts {
		base = baseFast
	}
	return base + int(w.recent(now, horizon))
}
