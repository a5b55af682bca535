package loglines

import (
	"sync"
	"time"
)

const (
	// A [Limiter] allows at most linesPerWindow lines in each window.
	window         = 10 * time.Second
	linesPerWindow = 5
)

// Limiter rate-limits one kind of log line. The zero value is ready to use, and it is safe for
// concurrent use.
type Limiter struct {
	mu         sync.Mutex
	since      time.Time // start of the window
	count      int       // lines allowed in this window
	suppressed int       // lines suppressed since the last allowed one
}

// Allow reports whether a line may be logged now, and how many were suppressed since the last one.
func (l *Limiter) Allow(now time.Time) (ok bool, suppressed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.since) >= window {
		l.since, l.count = now, 0
	}
	if l.count >= linesPerWindow {
		l.suppressed++
		return false, 0
	}
	l.count++
	suppressed, l.suppressed = l.suppressed, 0
	return true, suppressed
}
