package measure

import (
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/session"
)

// slowLinesMax is the maximum number of lines that a [SlowLog] writes per second. After an outage,
// thousands of requests are slow at once.
const slowLinesMax = 10

// SlowLog logs slow requests and slow clients. It is safe for concurrent use.
type SlowLog struct {
	log zerolog.Logger

	mu      sync.Mutex
	second  int64 // the current second, according to [Now]
	lines   int   // lines written in that second
	skipped int   // lines suppressed since the last one written
}

// NewSlowLog returns a SlowLog that writes to log.
func NewSlowLog(log zerolog.Logger) *SlowLog { return &SlowLog{log: log} }

// Request logs a request with the time of each stage.
func (l *SlowLog) Request(o *Operation) {
	line := l.line()
	if line == nil {
		return
	}
	line.Str("kind", KindName(o.Kind)).Str("path", o.Path).Stringer("session", o.Session).Str("client", o.Client).Str("code", o.Code.Name()).Dur("took_ms", o.Took)
	o.attribute(line)
	if o.Commit > 0 {
		line.Dur("queue_ms", o.Queue).Dur("commit_ms", o.Commit).Dur("apply_ms", o.Apply)
	}
	line.Msg("slow request")
}

// Answer logs a client that was slow to read the given number of bytes of responses and events.
func (l *SlowLog) Answer(id session.ID, client string, bytes int, took time.Duration) {
	l.Client(&Operation{Session: id, Client: client, Took: took}, bytes)
}

// Client is like Answer, and also names o's user and namespace.
func (l *SlowLog) Client(o *Operation, bytes int) {
	if line := l.line(); line != nil {
		o.attribute(line.Stringer("session", o.Session).Str("client", o.Client))
		line.Int("bytes", bytes).Dur("answer_ms", o.Took).Msg("slow client: it is not reading its responses")
	}
}

func (o *Operation) attribute(line *zerolog.Event) {
	if o.User != "" {
		line.Str("user", o.User)
	}
	if o.Namespace != "" {
		line.Str("namespace", o.Namespace)
	}
}

// line starts a log line. It returns nil if the rate limit has been reached.
func (l *SlowLog) line() *zerolog.Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	if second := int64(Now() / time.Second); second != l.second {
		l.second, l.lines = second, 0
	}
	if l.lines == slowLinesMax {
		l.skipped++
		return nil
	}
	l.lines++
	line := l.log.Warn()
	if l.skipped > 0 {
		line.Int("skipped", l.skipped)
		l.skipped = 0
	}
	return line
}
