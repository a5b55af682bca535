package retrylog

import (
	"log/slog"
	"time"
)

const (
	// quietFor is how long failures go unreported. It outlasts an election or a burst of writes,
	// which need no attention.
	quietFor = 5 * time.Second

	// repeatEvery is the interval between warnings. Servers repeat their own warnings about a limit
	// at the same interval.
	repeatEvery = time.Minute
)

// Streak tracks the consecutive failures of one retry loop. The zero value is ready to use. It is
// not safe for concurrent use.
type Streak struct{ began, due time.Time }

// Note records the result of an attempt. If failures have persisted, it logs a warning to
// [slog.Default]. The caller must hold no lock, because the application supplies the log handler.
func (s *Streak) Note(op, path string, err error) {
	switch now := time.Now(); {
	case err == nil:
		*s = Streak{}
	case s.began.IsZero():
		s.began, s.due = now, now.Add(quietFor)
	case !now.Before(s.due):
		s.due = now.Add(repeatEvery)
		slog.Warn("coxswain: still retrying", "op", op, "path", path, "for", now.Sub(s.began).Round(time.Second), "error", err)
	}
}
