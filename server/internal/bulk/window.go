package bulk

import (
	"math"
	"time"
)

// Base sizes of the window. Even an idle server may send this many bytes.
const (
	baseSlow    = 64 << 10   // on slow links; three servers commit this much each in 0.8 s at 4 Mbit/s
	baseUnknown = 256 << 10  // the default; all servers' windows add up to about one large write
	baseFast    = 1100 << 10 // on fast links; fits a request with the largest allowed value

	// overlapUnknown is the size of the largest write that may be sent during another server's turn
	// while the speed of the links is unknown. Locks survive a pause of about 7 s. The two writes
	// take that long at 5 Mbit/s if the leader sends them to two voters and an observer.
	overlapUnknown = 384 << 10

	// localRoundMax is the longest small commit of servers that are taken to be in one site or
	// region. Links there are far wider than 5 Mbit/s, so they need not be measured first.
	localRoundMax = 20 * time.Millisecond

	// baseLasts is how long the links count as slow, wide or fast after such a write.
	baseLasts = time.Minute
	// A write counts as fast if, at its transfer rate, fastShare writes of baseFast bytes could be
	// sent within the period that [horizon] returns.
	fastShare = 3
)

const (
	// backlogMax is the longest that writes admitted through the windows should delay other
	// commits.
	backlogMax = 500 * time.Millisecond

	// horizonMax caps [horizon], which grows on slow disks. A lease renewal must commit within
	// about this time.
	horizonMax = 2 * time.Second

	// A write counts as slow if it takes more than slowExcess longer than [horizon]. Such a write
	// can make server leases lapse.
	slowExcess = 1500 * time.Millisecond
)

// horizon returns the period over which committed bytes are summed to size the window. round is the
// duration of a small commit at the leader; at a follower it takes up to twice as long.
func horizon(round time.Duration) time.Duration { return min(backlogMax+2*round, horizonMax) }

// window estimates the bytes that a server can have in flight without delaying others.
type window struct {
	committed float64 // recently committed bytes; decays exponentially over [horizon]
	at        time.Time

	slowAt, fastAt time.Time // when the latest slow and fast writes committed

	// wideAt is when the latest write larger than baseUnknown committed, if it was transferred so
	// fast that a write of the maximum size would not count as slow at that rate. Otherwise it is zero.
	wideAt time.Time
}

func (w *window) recent(now time.Time, horizon time.Duration) float64 {
	return w.committed * math.Exp(-float64(now.Sub(w.at))/float64(horizon))
}

// commit records a committed write. If it took longer than the horizon, only the share of its bytes
// that falls within the horizon counts as recent.
func (w *window) commit(now time.Time, round, took time.Duration, bytes int) {
	horizon := horizon(round)
	transfer := took - round // subtract disk and network latency, which say nothing about bandwidth
	share := float64(horizon) / float64(max(took, horizon))
	w.committed = w.recent(now, horizon) + share*float64(bytes)
	w.at = now
	if bytes > baseUnknown {
		w.wideAt = time.Time{}
		if transfer*baseFast <= (horizon+slowExcess)*time.Duration(bytes) {
			w.wideAt = now
		}
	}
	if took > horizon+slowExcess {
		w.slowAt = now
	} else if bytes > baseUnknown && fastShare*transfer*baseFast <= horizon*time.Duration(bytes) {
		w.fastAt = now
	}
}

// slow reports whether there was a recent slow write, and no fast write since.
func (w *window) slow(now time.Time) bool {
	return now.Sub(w.slowAt) < baseLasts && w.slowAt.After(w.fastAt)
}

// mayOverlap reports whether a write of the given size can overlap another server's write without
// endangering leases. round is the duration of a small commit.
func (w *window) mayOverlap(now time.Time, round time.Duration, bytes int) bool {
	wide := round <= localRoundMax || now.Sub(w.wideAt) < baseLasts
	return !w.slow(now) && (wide || bytes <= overlapUnknown)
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
