package queueitem

import (
	"context"
	"maps"
	"sync"
	"time"
)

// lookLifetime is the longest a busy worker goes without reading a queue's schedules and tickets.
const lookLifetime = 50 * time.Millisecond

// Looks remembers the queues in which a worker has just found no ticket and no due schedule. Its
// next claims there can skip those two reads. The zero value is ready to use.
type Looks struct {
	mu    sync.Mutex
	until map[string]time.Time // by queue
}

// A Look is the entry of [Looks] for one queue. The zero value remembers nothing.
type Look struct {
	looks *Looks
	queue string
}

// Of returns the entry for queue.
func (l *Looks) Of(queue string) Look { return Look{l, queue} }

// IsValid reports whether the reads may be skipped.
func (l Look) IsValid() bool {
	if l.looks == nil {
		return false
	}
	l.looks.mu.Lock()
	defer l.looks.mu.Unlock()
	return time.Now().Before(l.looks.until[l.queue])
}

// Renew records a look that found no ticket. nextRun is when a schedule is due, or zero.
func (l Look) Renew(nextRun time.Time) {
	if l.looks == nil {
		return
	}
	now := time.Now()
	lifetime := lookLifetime
	if !nextRun.IsZero() {
		lifetime = min(lifetime, nextRun.Sub(now))
	}
	l.looks.mu.Lock()
	defer l.looks.mu.Unlock()
	if l.looks.until == nil {
		l.looks.until = map[string]time.Time{}
	}
	maps.DeleteFunc(l.looks.until, func(_ string, until time.Time) bool { return until.Before(now) })
	l.looks.until[l.queue] = now.Add(lifetime)
}

// Forget makes the next claim read everything.
func (l Look) Forget() {
	if l.looks == nil {
		return
	}
	l.looks.mu.Lock()
	defer l.looks.mu.Unlock()
	delete(l.looks.until, l.queue)
}

type lookKey struct{}

// WithLook returns a context that passes l to a call of ExchangeFor.
func WithLook(ctx context.Context, l Look) context.Context {
	return context.WithValue(ctx, lookKey{}, l)
}

// LookOf returns the value that was passed to [WithLook], or the zero Look.
func LookOf(ctx context.Context) Look {
	l, _ := ctx.Value(lookKey{}).(Look)
	return l
}
