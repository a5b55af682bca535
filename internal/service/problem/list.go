package problem

import (
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/health"
)

// List holds the problems that a server currently detects. There is at most one problem for each
// combination of code and affected server. It is safe for concurrent use.
type List struct {
	log   zerolog.Logger
	tasks tasks

	mu      sync.Mutex
	current []entry // guarded by mu; in the order in which they began
}

type entry struct {
	health.Problem
	quiet bool // added by Follow, so it is not logged
}

// New returns an empty list.
func New(log zerolog.Logger) *List { return &List{log: log} }

// Begin records and logs a problem. If the problem is already listed, Begin only updates its
// description and advice (the fields What and Do).
func (l *List) Begin(p health.Problem) { l.begin(entry{Problem: p}) }

// Follow is like Begin, but does not log the problem. It is for a consequence of something that is
// already logged.
func (l *List) Follow(p health.Problem) { l.begin(entry{p, true}) }

func (l *List) begin(e entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := l.index(e.Code, e.Server); i >= 0 {
		l.current[i].What, l.current[i].Do = e.What, e.Do
		return
	}
	l.current = append(l.current, e)
	if e.quiet {
		return
	}
	event := l.log.Warn()
	if e.Code.Critical() {
		event = l.log.Error()
	}
	event.Str("problem", string(e.Code)).Uint64("server", e.Server).Str("do", e.Do).Msg(e.What)
}

// End removes a server's problem. It logs the message over, followed by how long the problem
// lasted, unless the problem was added with Follow. It does nothing if there is no such problem.
func (l *List) End(now time.Time, code health.Code, server uint64, over string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := l.index(code, server)
	if i < 0 {
		return
	}
	e := l.current[i]
	l.current = slices.Delete(l.current, i, i+1)
	if !e.quiet {
		lasted := now.Sub(e.Since).Round(time.Second)
		l.log.Info().Str("problem", string(code)).Uint64("server", server).Dur("after", lasted).Msgf("%s after %d s", over, lasted/time.Second)
	}
}

// Set calls Begin if wrong is true, and End otherwise. A zero p.Since defaults to now.
func (l *List) Set(now time.Time, wrong bool, p health.Problem, over string) {
	if !wrong {
		l.End(now, p.Code, p.Server, over)
		return
	}
	if p.Since.IsZero() {
		p.Since = now
	}
	l.Begin(p)
}

// Forget removes all problems with the given code without logging, for when this server stops
// checking for them.
func (l *List) Forget(code health.Code) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = slices.DeleteFunc(l.current, func(e entry) bool { return e.Code == code })
}

// Has reports whether a server has a problem, and since when.
func (l *List) Has(code health.Code, server uint64) (since time.Time, has bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := l.index(code, server); i >= 0 {
		return l.current[i].Since, true
	}
	return time.Time{}, false
}

// Current returns all problems, in the order of [health.Codes].
func (l *List) Current() []health.Problem {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make([]health.Problem, len(l.current))
	for i := range l.current {
		all[i] = l.current[i].Problem
	}
	health.Sort(all)
	return all
}

// index returns the index of a problem in l.current, or -1. The caller holds mu.
func (l *List) index(code health.Code, server uint64) int {
	return slices.IndexFunc(l.current, func(e entry) bool { return e.Code == code && e.Server == server })
}
