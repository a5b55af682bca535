package tenant

import "time"

const (
	// The window allows one unit of [Cost] in flight for each unitTime of commit latency. A unit
	// takes about that long to process, so a full window roughly doubles the latency.
	unitTime = 12 * time.Microsecond

	// windowMin is the smallest window, in units of [Cost]. It keeps batching effective when
	// commits are very fast.
	windowMin = 96

	// probeEvery is how often the window restarts from windowMin to measure unloaded latency.
	probeEvery = 10 * time.Second
)

// window is the work that backlogged tenants may have in flight together. It is proportional to the
// unloaded commit latency, so a long link carries as many writes per second as a short one.
type window struct {
	size   int
	base   time.Duration // lowest latency since the window restarted at time probed; 0 if none yet
	probed time.Duration
}

// at returns the current size.
func (w *window) at(now time.Duration) int {
	if w.size == 0 || now-w.probed >= probeEvery {
		*w = window{size: windowMin, probed: now}
	}
	return w.size
}

// completed records a write of the given cost that was admitted at the given time and is now
// applied. The window grows by that cost, and so doubles with each round trip, up to the size that
// the lowest latency allows.
func (w *window) completed(admitted, now time.Duration, cost int) {
	if admitted < w.probed {
		return
	}
	if latency := now - admitted; w.base == 0 || latency < w.base {
		w.base = latency
	}
	w.size = max(min(w.size+cost, int(w.base/unitTime)), windowMin)
}
