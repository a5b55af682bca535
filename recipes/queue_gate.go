package recipes

import (
	"context"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
)

// A job that crashes its process also interrupts the other jobs running there. If all those jobs
// were redelivered and run together again, the faulty job would keep interrupting the others until
// all had used up their attempts. To prevent that, a previously interrupted job is treated as a
// suspect: while it runs, the worker takes no other job, for at most suspectPause.
//
// A crash uses up an attempt of every job that the worker has claimed. A worker therefore never
// keeps a claimed job waiting, and avoids claiming several suspects at once, since it could run
// only one of them. To that end it limits the number of concurrent Take calls. That limit, the
// window, starts at one and grows by one with each job that is not a suspect. A suspect or an empty
// queue resets the window to one. A Take blocks on an empty queue only while the window is one.

// isSuspect reports whether a job may have crashed its worker. Jobs are also interrupted when a
// worker is killed for unrelated reasons. A job is therefore a suspect after two interruptions, or
// after one if it has at most two attempts left.
func isSuspect(job *Delivery, maxAttempts int64) bool {
	interruptions := queueitem.Interruptions(job.item.path, job.attempt)
	return interruptions >= queueitem.SuspectInterruptions || interruptions == 1 && job.attempt >= maxAttempts-1
}

// A jobGate decides when a worker's goroutines may take jobs.
type jobGate struct {
	concurrency int
	maxAttempts int64
	turn        chan struct{} // held by the first caller of enter, so that a change wakes only that one

	mu       sync.Mutex
	window   int                       // limit on concurrent Take calls
	takes    int                       // Take calls in flight
	suspects map[*Delivery]*time.Timer // running suspects whose suspectPause has not elapsed
	changed  chan struct{}             // closed to wake the first caller of enter; nil if none is waiting
}

func newJobGate(o WorkerOptions) *jobGate {
	return &jobGate{
		concurrency: o.Concurrency, maxAttempts: int64(o.MaxAttempts), window: 1, turn: make(chan struct{}, 1),
		suspects: map[*Delivery]*time.Timer{},
	}
}

// enter blocks until the caller may take a job, and reports whether the caller may block on an
// empty queue. If enter succeeds, the caller must call admit afterward.
func (g *jobGate) enter(ctx context.Context) (mayWait bool, _ error) {
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-ctx.Done():
	}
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

// admit records the result of a Take, which is nil if no job was claimed, and reports whether to
// run the job. If the job is a suspect and another suspect has been running for less than
// suspectPause, admit returns false and the caller must refund the job. The exception is a job on
// its last attempt, which is always run.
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
