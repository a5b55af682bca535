package bulk

import (
	"math"
	"time"
)

const (
	// windowMin is the window of an idle server. Three servers at 4 Mbit/s commit theirs in 0.8 s.
	windowMin = 64 << 10

	// backlogMax is how long the writes that windows admit may delay a commit.
	backlogMax = 500 * time.Millisecond

	// horizonMax bounds the horizon on slow disks. A renewal must commit within about that time.
	horizonMax = 2 * time.Second
)

// horizon returns the period whose commits make up a window. round is the duration of a small commit
// at the leader; a follower's takes up to twice as long.
func horizon(round time.Duration) time.Duration { return min(backlogMax+2*round, horizonMax) }

// window measures the bytes that a server has committed recently.
type window struct {
	committed float64 // decays with the horizon as its time constant
	at        time.Time
}

func (w *window) recent(now time.Time, horizon time.Duration) float64 {
	return w.committed * math.Exp(-float64(now.Sub(w.at))/float64(horizon))
}

// commit records a write. Of one that took longer than the horizon, only the last part is recent.
func (w *window) commit(now time.Time, horizon, took time.Duration, bytes int) {
	share := float64(horizon) / float64(max(took, horizon))
	w.committed = w.recent(now, horizon) + share*float64(bytes)
	w.at = now
}

func (w *window) size(now time.Time, horizon time.Duration) int {
	return windowMin + int(w.recent(now, horizon))
}
