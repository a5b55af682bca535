package recipes

import (
	"context"
	"sync"
	"time"
)

// A job that crashes its process interrupts the jobs beside it. They all return together, so they
// would crash together until none had an attempt left. A worker therefore takes no other job while it
// runs a suspect, which is a job that was interrupted before, for at most suspectPause.
//
// Every claim costs an attempt, so a worker never holds a job back, and avoids claiming suspects
// together. It has one take in flight at first, and one more after each ordinary job. A suspect or
// an empty queue resets that window to one, and only a take in a window of one waits for a job.

// isSuspect reports whether a job may have crashed its worker. An ordinary kill also interrupts jobs,
// so the first interruption counts only if the job has at most two attempts left.
func isSuspect(job *Delivery, maxAttempts int64) bool {
	_, beforeRetry := splitRetry(job.item.path)
	interruptions := job.attempt - 1 - beforeRetry
	return interruptions >= 2 || interruptions == 1 && job.attempt >= maxAttempts-1
}

// A jobGate decides when a worker's slots may take jobs.
type jobGate struct {
	concurrency int
	maxAttempts int64

	mu       sync.Mutex
	window   int                       // how many takes may be in flight
	takes    int                       // in flight
	running  map[*Delivery]bool        // includes the suspects
	suspects map[*Delivery]*time.Timer // until they end or their pause does
	changed  chan struct{}             // closed when a take may have become possible; nil without waiters
}

func newJobGate(o WorkerOptions) *jobGate {
	return &jobGate{
		concurrency: o.Concurrency, maxAttempts: int64(o.MaxAttempts), window: 1,
		running: map[*Delivery]bool{}, suspects: map[*Delivery]*time.Timer{},
	}
}

// enter waits until a slot may take a job, and reports whether that take may wait for one. Unless it
// fails, the slot must pass the result of its take to admit.
func (g *jobGate) enter(ctx context.Context) (mayWait bool, _ error) {
	for ctx.Err() == nil {
		g.mu.Lock()
		if len(g.suspects) == 0 && g.takes < g.window {
			defer g.mu.Unlock()
			g.takes++
			return g.window == 1, nil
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
	return false, ctx.Err()
}

// admit ends a take, whose job is nil if it got none, and reports whether to run the job. A second
// suspect must be released instead, unless it would not get another attempt.
func (g *jobGate) admit(job *Delivery) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer g.notifyLocked()
	g.takes--
	suspect := job != nil && isSuspect(job, g.maxAttempts)
	if job == nil || suspect || len(g.suspects) > 0 {
		g.window = 1
	} else {
		g.window = min(g.window+1, g.concurrency)
	}
	if job == nil || suspect && len(g.suspects) > 0 && job.attempt < g.maxAttempts {
		return false
	}
	g.running[job] = true
	if suspect {
		g.suspects[job] = time.AfterFunc(suspectPause, func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			delete(g.suspects, job)
			g.notifyLocked()
		})
	}
	return true
}

// leave records the end of an admitted job.
func (g *jobGate) leave(job *Delivery) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.running, job)
	if pause := g.suspects[job]; pause != nil {
		pause.Stop()
		delete(g.suspects, job)
		g.notifyLocked()
	}
}

func (g *jobGate) notifyLocked() {
	if g.changed != nil {
		close(g.changed)
		g.changed = nil
	}
}

// jobs returns the jobs that are running and still held.
func (g *jobGate) jobs() (jobs []*Delivery) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for job := range g.running {
		if job.Err() == nil {
			jobs = append(jobs, job)
		}
	}
	return jobs
}
