package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
)

// WorkerOptions configures [Queue.Consume]. A zero field selects its default.
type WorkerOptions struct {
	// Concurrency is how many jobs run at a time. The default is one.
	Concurrency int

	// MaxAttempts is how many deliveries a job gets before it moves to the queue at the path
	// FailedQueue. Set both or neither. By default a job is retried forever.
	MaxAttempts int
	FailedQueue string

	// RetryDelay is the delay after a job's first attempt, by default a second. It doubles with
	// each further attempt up to MaxRetryDelay, by default ten minutes or RetryDelay if that is
	// longer.
	RetryDelay    time.Duration
	MaxRetryDelay time.Duration

	// StopTimeout is how long running jobs may continue after the context passed to Consume is
	// done. The default is 25 s.
	StopTimeout time.Duration
}

// withDefaults applies defaults to o and validates it for a worker on q.
func (o WorkerOptions) withDefaults(q *Queue) (WorkerOptions, error) {
	limited := o.MaxAttempts != 0
	o.Concurrency = cmp.Or(o.Concurrency, 1)
	o.MaxAttempts = cmp.Or(o.MaxAttempts, math.MaxInt)
	o.RetryDelay = cmp.Or(o.RetryDelay, retryDelayDefault)
	o.MaxRetryDelay = cmp.Or(o.MaxRetryDelay, max(o.RetryDelay, maxRetryDelayDefault))
	o.StopTimeout = cmp.Or(o.StopTimeout, stopTimeoutDefault)
	var problem string
	switch {
	case o.Concurrency < 0 || o.MaxAttempts < 0 || o.RetryDelay < 0 || o.StopTimeout < 0:
		problem = "Concurrency, MaxAttempts, RetryDelay and StopTimeout must not be negative"
	case o.MaxRetryDelay < o.RetryDelay || o.MaxRetryDelay > DelayMax:
		problem = "MaxRetryDelay must be at least RetryDelay, and both at most 34 years"
	case limited != (o.FailedQueue != ""):
		problem = "MaxAttempts and FailedQueue must be set together"
	case limited:
		return o, q.checkTarget("consume", o.FailedQueue)
	default:
		return o, nil
	}
	return o, &Error{Op: "consume", Path: q.path, Err: client.ErrBadArguments, Detail: problem}
}

func (o WorkerOptions) delayAfter(attempt int64) time.Duration {
	if doublings := attempt - 1; o.RetryDelay <= o.MaxRetryDelay>>doublings {
		return o.RetryDelay << doublings
	}
	return o.MaxRetryDelay
}

// Consume calls handle for each job until ctx is done. If handle returns nil without having called
// [Delivery.Ack], [Delivery.Retry] or [Delivery.Move], Consume acknowledges the job.
//
// If handle returns an error, panics or calls [runtime.Goexit], or if one of those calls failed,
// the job is logged to [slog.Default] and retried after a delay. After its last attempt it moves to
// the failed queue instead. Deliveries interrupted by a crash count as attempts. While running a
// job that may have caused a crash, Consume takes no other job, for at most ten seconds.
//
// If the service throttles one of those calls, it is retried for as long as the job is held.
//
// The handler's context has the values of ctx. It is canceled if the worker loses its claim on the
// job, in which case the job is not acknowledged.
//
// Once ctx is done, Consume takes no more jobs, and returns nil when the running ones have
// finished. After StopTimeout it cancels their contexts and does not wait for their handlers. Those
// jobs go behind the waiting ones and use no attempt. That takes a write per job, for which Consume
// waits about three seconds, or half a second if the server does not respond. Closing the client
// before that write makes the attempt count.
//
// If Consume cannot take jobs, for example because it lacks permission or the client has
// terminated, it also stops, and returns the error. Jobs that it then cancels keep their place and
// use an attempt. It survives outages and session renewal. If the session expires during a job,
// the client renews it only with [client.Config.Renew].
func (q *Queue) Consume(ctx context.Context, handle func(context.Context, *Delivery) error, options WorkerOptions) error {
	options, err := options.withDefaults(q)
	if err != nil {
		return err
	}
	if handle == nil {
		return &Error{Op: "consume", Path: q.path, Err: client.ErrBadArguments, Detail: "the handler is nil"}
	}
	w := &worker{WorkerOptions: options, queue: &Queue{c: q.c, path: q.path, savesAttempts: true}, handle: handle, gate: newJobGate(options)}
	running, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	var overdue atomic.Bool // a graceful stop has reached its deadline
	taking, stop := context.WithCancel(queueitem.WithRefunds(patience.Endless(ctx), overdue.Load))
	defer stop()
	ended := make(chan error, options.Concurrency)
	for range options.Concurrency {
		go func() { ended <- w.runSlot(taking, running) }()
	}
	stopped := taking.Done()
	var deadline <-chan time.Time
	for slots := options.Concurrency; slots > 0; {
		select {
		case slotErr := <-ended:
			slots--
			err = cmp.Or(err, slotErr)
			stop()
		case <-stopped:
			stopped, deadline = nil, time.After(options.StopTimeout)
		case <-deadline:
			overdue.Store(err == nil) // a running job may have caused the error
			abort()
			w.awaitSlots(ctx, ended, slots)
			return err
		}
	}
	return err
}

// awaitSlots waits for n aborted slots to return their jobs, for as long as a server responds.
// Otherwise they continue in the background.
func (w *worker) awaitSlots(ctx context.Context, ended <-chan error, n int) {
	ctx, cancel := context.WithTimeout(detach(ctx), refundWait+withdrawGrace)
	var pinging sync.WaitGroup
	defer pinging.Wait()
	defer cancel()
	pinging.Go(func() {
		defer cancel()
		for w.serverResponds(ctx) {
			_ = sleep.For(ctx, withdrawGrace) // the next ping handles cancellation
		}
	})
	for range n {
		select {
		case <-ended:
		case <-ctx.Done():
			return
		}
	}
}

func (w *worker) serverResponds(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, withdrawGrace)
	defer cancel()
	return w.queue.c.Ping(ctx) == nil && ctx.Err() == nil
}

// A worker holds the state of one [Queue.Consume] call. The table in
// internal/test/clients/testdata/handlers.json specifies how it treats each handler outcome.
type worker struct {
	WorkerOptions
	queue  *Queue
	handle func(context.Context, *Delivery) error
	gate   *jobGate
}

// runSlot handles one job at a time until the taking context is done. Canceling the running context
// interrupts the current job.
func (w *worker) runSlot(taking, running context.Context) error {
	var failures retrylog.Streak
	for taking.Err() == nil {
		err := w.handleNext(taking, running)
		failures.Note("take", w.queue.path, err)
		if err == nil {
			continue
		}
		lost := errors.Is(err, ErrLost) || errors.Is(err, client.ErrSessionExpired)
		if state, _ := w.queue.c.State(); state.Final() || !lost && !client.Retryable(err) {
			return err
		}
		_ = sleep.For(taking, workerPause) // the loop condition handles cancellation
	}
	return nil
}

// handleNext takes a job and handles it. It returns an error only if taking the job fails.
func (w *worker) handleNext(taking, running context.Context) error {
	mayWait, err := w.gate.enter(taking)
	if err != nil {
		return nil
	}
	job, err := w.queue.next(taking, mayWait)
	admitted := w.gate.admit(job)
	if err != nil {
		if taking.Err() != nil {
			return nil
		}
		return err
	}
	if job == nil {
		return nil
	}
	if !admitted {
		_ = job.refund(detach(running)) // if it fails, the release continues in the background
		return nil
	}
	defer w.gate.leave(job)
	defer job.Release(detach(running))

	// Unlike the hold's context, the handler's context is not canceled when the handler calls Ack.
	ctx, cancel := context.WithCancelCause(running)
	defer cancel(nil)
	defer context.AfterFunc(job.Context(), func() {
		if cause := context.Cause(job.Context()); !errors.Is(cause, ErrReleased) {
			cancel(cause)
		}
	})()
	if job.attempt > int64(w.MaxAttempts) {
		slog.Warn("coxswain: job has used its attempts", "job", job.ID(), "attempts", w.MaxAttempts)
		w.putBack(patience.Endless(running), job)
		return nil
	}
	if isSuspect(job, int64(w.MaxAttempts)) {
		slog.Warn("coxswain: job was interrupted before; taking no other while it runs", "job", job.ID(), "limit", suspectPause)
	}
	if err = cmp.Or(context.Cause(ctx), job.Err()); err == nil {
		err = w.call(ctx, running, job)
	} else {
		_ = job.refund(detach(running)) // it has not started
	}
	w.finish(patience.Endless(running), job, err)
	return nil
}

// call runs the handler in its own goroutine, which the handler may end with [runtime.Goexit]. Once
// the running context is done, call no longer waits for it.
func (w *worker) call(ctx, running context.Context, job *Delivery) error {
	result := make(chan error, 1)
	go func() {
		err := errors.New("the handler called runtime.Goexit")
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
			}
			result <- err
		}()
		err = w.handle(ctx, job)
	}()
	select {
	case err := <-result:
		return err
	case <-running.Done():
		return nil // finish notices the stop
	}
}

var errNotEnded = errors.New("its handler returned nil after a failed Ack, Retry or Move; Ack without operations would have finished it")

// finish acknowledges, delays or moves a job whose handler has returned err.
func (w *worker) finish(ctx context.Context, job *Delivery, err error) {
	if job.endedByWrite.Load() {
		if err != nil {
			slog.Warn("coxswain: job failed after its Ack, Retry or Move", "job", job.ID(), "error", err)
		}
		return
	}
	if ctx.Err() != nil {
		slog.Warn("coxswain: job did not finish within StopTimeout", "job", job.ID())
		return
	}
	if cause := job.Err(); cause != nil && !errors.Is(cause, ErrReleased) {
		slog.Warn("coxswain: job was interrupted", "job", job.ID(), "error", errors.Join(cause, err))
		return
	}
	if err == nil && job.triedToEnd.Load() {
		err = errNotEnded
	} else if err == nil {
		_, err = job.Ack(ctx)
	}
	if err != nil {
		slog.Warn("coxswain: job failed", "job", job.ID(), "attempt", job.attempt, "error", err)
		w.putBack(ctx, job)
	}
}

func (w *worker) putBack(ctx context.Context, job *Delivery) {
	if job.attempt >= int64(w.MaxAttempts) {
		moved, err := job.Move(ctx, w.FailedQueue)
		if err == nil {
			slog.Error("coxswain: job was moved to the failed queue", "job", job.ID(), "to", moved)
			return
		}
		slog.Error("coxswain: cannot move job to the failed queue", "job", job.ID(), "queue", w.FailedQueue, "error", err)
	}
	if err := job.Retry(ctx, w.delayAfter(job.attempt)); err != nil {
		slog.Warn("coxswain: cannot delay job", "job", job.ID(), "error", err)
		_ = sleep.For(ctx, workerPause) // the job is released either way
	}
}
