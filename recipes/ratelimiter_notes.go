package recipes

import (
	"log/slog"
	"runtime"
	"sync"
	"weak"

	"github.com/coxswain-io/coxswain/client"
)

// limitWarningsMax limits the number of buckets per client for which checkLimit logs that the
// stored limit differs from the configured one.
const limitWarningsMax = 1000

// limiterNotes is what the rate limiters of one client share. Some programs create a new limiter
// for each call. Without shared state, each new limiter would log the same warning again.
type limiterNotes struct {
	mu     sync.Mutex
	warned map[string]bool // by path
}

var allLimiterNotes sync.Map // weak.Pointer[client.Client] to *limiterNotes

func limiterNotesOf(c *client.Client) *limiterNotes {
	var key any = weak.Make(c)
	notes, existed := allLimiterNotes.LoadOrStore(key, &limiterNotes{warned: map[string]bool{}})
	if !existed {
		runtime.AddCleanup(c, allLimiterNotes.Delete, key)
	}
	return notes.(*limiterNotes)
}

// claimWarning reports whether the caller should warn about the bucket at path.
func (n *limiterNotes) claimWarning(path string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.warned[path] || len(n.warned) == limitWarningsMax {
		return false
	}
	n.warned[path] = true
	return true
}

// checkLimit warns once if the stored limit is not the one that l was created with.
func (l *RateLimiter) checkLimit(rate float64, burst int64) {
	if l.quiet.Load() || rate == l.new.Rate && burst == l.new.Burst {
		return
	}
	l.quiet.Store(true)
	if limiterNotesOf(l.node.c).claimWarning(l.node.path) {
		slog.Warn("coxswain: rate limiter uses the stored limit, not the one passed to NewRateLimiter; call SetLimit to change it",
			"path", l.node.path, "stored_rate", rate, "stored_burst", burst, "rate", l.new.Rate, "burst", l.new.Burst)
	}
}
