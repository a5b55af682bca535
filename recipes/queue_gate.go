package recipes

import (
	"cmp"
	"context"
	"sync"
)

// A job that crashes its process interrupts the jobs beside it. They all return together, so they
// would crash together until none had an attempt left. A worker therefore runs a suspect, which is a
// job that was interrupted before, while it runs and takes no other.
//
// It may have claimed several suspects by then, and a crash costs those that still wait an attempt
// too. So suspects with equal counts run in name order, reversed at every attempt: a healthy job
// precedes the harmful one in one of two rounds. With a limit of three or more, one harmful job thus
// cannot use up the attempts of a job that has not failed itself.

// isSuspect reports whether a job must run alone. An ordinary kill also interrupts jobs, so the first
// interruption counts only if the job needs its remaining attempts for the two rounds.
func isSuspect(job *Delivery, maxAttempts int64) bool {
	_, beforeRetry := splitRetry(job.item.path)
	interruptions := job.attempt - 1 - beforeRetry
	switch left := maxAttempts - job.attempt; {
	case left < 0:
		return false // it will not run
	case left <= 1:
		return interruptions >= 1
	}
	return interruptions >= 2
}

// compareSuspects orders suspects by when they run.
func compareSuspects(a, b *Delivery) int {
	byName := cmp.Compare(a.item.path, b.item.path)
	if a.attempt%2 == 1 {
		byName = -byName
	}
	return cmp.Or(cmp.Compare(b.attempt, a.attempt), byName)
}

// A turn is one slot's passage through a jobGate, from before its take to the end of its job.
type turn struct {
	interrupt context.CancelFunc // ends the take
	job       *Delivery          // nil during the take
	waiting   bool               // to run alone
	suspect   bool
}

// A jobGate tracks what a worker's slots are doing, and isolates suspects.
type jobGate struct {
	mu       sync.Mutex
	turns    map[*turn]bool
	suspects int
	changed  chan struct{} // closed when a turn ends or starts to wait; nil if nobody waits
}

// await waits until ready, which it calls with g.mu held, returns true. It returns false if ctx is
// done first.
func (g *jobGate) await(ctx context.Context, ready func() bool) bool {
	for ctx.Err() == nil {
		g.mu.Lock()
		if ready() {
			g.mu.Unlock()
			return true
		}
		if g.changed == nil {
			g.changed = make(chan struct{})
		}
		changed := g.changed
		g.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return false
}

func (g *jobGate) notifyLocked() {
	if g.changed != nil {
		close(g.changed)
		g.changed = nil
	}
}

// enter waits until t may take a job.
func (g *jobGate) enter(ctx context.Context, t *turn) bool {
	return g.await(ctx, func() bool {
		if g.suspects == 0 {
			g.turns[t] = true
		}
		return g.turns[t]
	})
}

// admit records the job that t has taken. For a suspect, it waits until no other job is running or
// ctx is done.
func (g *jobGate) admit(ctx context.Context, t *turn, job *Delivery, suspect bool) {
	g.mu.Lock()
	t.job, t.suspect, t.waiting = job, suspect, suspect
	if !suspect {
		g.mu.Unlock()
		return
	}
	g.suspects++
	for other := range g.turns {
		other.interrupt()
	}
	g.notifyLocked()
	g.mu.Unlock()
	g.await(ctx, func() bool {
		for other := range g.turns {
			if !other.waiting || compareSuspects(other.job, job) < 0 {
				return false
			}
		}
		t.waiting = false
		return true
	})
}

func (g *jobGate) leave(t *turn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.turns, t)
	if t.suspect {
		g.suspects--
	}
	g.notifyLocked()
}

// jobs returns the jobs that are running or waiting to, and still held.
func (g *jobGate) jobs() (jobs []*Delivery) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for t := range g.turns {
		if t.job != nil && t.job.Err() == nil {
			jobs = append(jobs, t.job)
		}
	}
	return jobs
}
