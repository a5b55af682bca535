package consensus

import "sync"

// losses signals the events, other than a leader change, after which a request in flight may never
// complete. Its sender then retries at once, instead of waiting for a timeout:
//
//   - The machine has loaded a snapshot. An entry that arrives as part of one never passes through
//     Apply here.
//   - The feature level in the data directory has risen. A peer that applied the new level first
//     has discarded what this replica sent at the old one.
type losses struct {
	mu     sync.Mutex
	signal chan struct{} // nil unless a caller of next waits
}

// next returns a channel that closes at the next event. Call it before sending the request.
func (l *losses) next() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.signal == nil {
		l.signal = make(chan struct{})
	}
	return l.signal
}

func (l *losses) note() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.signal != nil {
		close(l.signal)
		l.signal = nil
	}
}
