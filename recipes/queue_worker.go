package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

const (
	// stopTimeoutDefault is below 30 s because Kubernetes kills a process 30 s after asking it to
	// stop.
	stopTimeoutDefault = 25 * time.Second

	// workerPause keeps a worker from spinning if it cannot take a job, or cannot delay one.
	workerPause = time.Second

	// suspectPause is the longest a worker stops taking jobs while it runs a job that may have
	// crashed an earlier worker.
	suspectPause = 10 * time.Second
)

// WorkerOptions configures [Queue.Consume]. A zero field selects its default.
type WorkerOptions struct {
	// Concurrency is how many jobs run at a time. The default is one.
	Concurrency int

	// MaxAttempts is how many deliveries a job gets before it fails. By default it is retried
	// forever.
	MaxAttempts int

	// FailedQueue names a queue, as in [NewQueue], to which failed jobs move. By default they stay
	// in their own queue; see [Queue.Failed].
	FailedQueue string

	// RetryDelay is the delay after a job's first attempt, by default a second. It doubles with
	// each further attempt up to MaxRetryDelay, by default ten minutes or RetryDelay if that is
	// longer.
	RetryDelay    time.Duration
	MaxRetryDelay time.Duration

	// StopTimeout is how long running jobs may continue after the context passed to Consume is
	// done. The default is 25 s.
	StopTimeout time.Duration

	// Timeout limits each attempt; by default there is no limit. When it passes, the handler's
	// context is done and the attempt fails. The handler occupies its slot until it returns. If that
	// takes another StopTimeout, Consume stops and returns an error.
	Timeout time.Duration
}

// policy validates o for a worker on q, and returns what happens to its failing jobs.
func (o WorkerOptions) policy(q *Queue) (queueitem.Policy, error) {
	p := queueitem.Policy{
		MaxAttempts: int64(o.MaxAttempts), FailedQueue: o.FailedQueue, RetryDelay: o.RetryDelay, MaxRetryDelay: o.MaxRetryDelay,
	}.WithDefaults()
	var problem string
	switch {
	case o.Concurrency < 0 || o.MaxAttempts < 0 || o.RetryDelay < 0 || o.StopTimeout < 0 || o.Timeout < 0:
		problem = "Concurrency, MaxAttempts, RetryDelay, StopTimeout and Timeout must not be negative"
	case p.MaxRetryDelay < p.RetryDelay || p.MaxRetryDelay > DelayMax:
		problem = "MaxRetryDelay must be at least RetryDelay, and both at most 34 years"
	case o.FailedQueue != "":
		return p, q.checkTarget("consume", o.FailedQueue)
	default:
		return p, nil
	}
	return p, &Error{Op: "consume", Path: q.path, Err: client.ErrBadArguments, Detail: problem}
}

// Consume calls handle for each job until ctx is done. If handle returns nil without having called
// [Delivery.Ack], [Delivery.Finish], [Delivery.Retry], [Delivery.Postpone], [Delivery.Fail] or
// [Delivery.Move], Consume acknowledges the job. One write acknowledges the finished jobs and claims
// their successors, which then share a [Hold.Fence].
//
// If handle returns an error, panics or calls [runtime.Goexit], or if one of those calls failed,
// the error is logged to [slog.Default] and stored, and the job is retried after a delay. After its
// last attempt it fails instead. Deliveries interrupted by a crash count as attempts. While running a
// job that may have caused a crash, Consume takes no other job, for at most ten seconds.
//
// If the service throttles one of those calls, it is retried for as long as the job is held.
//
// The handler's context has the values of ctx. It is canceled if the worker loses its claim on the
// job, in which case the job is not acknowledged.
//
// Once ctx is done, Consume takes no more jobs, and returns nil when the running ones have
// finished. After StopTimeout it cancels their contexts and does not wait for their handlers. Those
// jobs go behind the waiting ones and use no attempt, up to ten times per job. That takes a write
// per job, for which Consume waits about three seconds, or half a second if the server does not
// respond. Closing the client before that write makes the attempt count.
//
// If Consume cannot take jobs, for example because it lacks permission or the client has
// terminated, it also stops, and returns the error. Jobs that it then cancels keep their place and
// use an attempt. It survives outages and session renewal. A running job does not keep the client
// from renewing its session, but a lock that its handler holds does; see [client.Config.Renew].
func (q *Queue) Consume(ctx context.Context, handle func(context.Context, *Delivery) error, options WorkerOptions) error {
	options.FailedQueue = layout.PathOf(layout.QueuesRoot, options.FailedQueue)
	policy, err := options.policy(q)
	if err != nil {
		return err
	}
	if handle == nil {
		return &Error{Op: "consume", Path: q.path, Err: client.ErrBadArguments, Detail: "the handler is nil"}
	}
	w := &worker{
		queue:       &Queue{c: q.c, path: q.path, savesAttempts: true, failedQueue: options.FailedQueue},
		concurrency: cmp.Or(options.Concurrency, 1), policy: policy, handle: handle,
		timeout: options.Timeout, stopTimeout: cmp.Or(options.StopTimeout, stopTimeoutDefault),
	}
	running, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	var overdue atomic.Bool // a graceful stop has reached its deadline
	taking, stop := context.WithCancel(queueitem.WithRefunds(patience.Endless(ctx), overdue.Load))
	defer stop()
	d := &dispatcher{worker: w, taking: taking, running: running, freed: make(chan freedSlot), exchanged: make(chan exchanged)}
	ended, fatal := make(chan struct{}), make(chan error, 1)
	w.fail = func(err error) {
		select {
		case fatal <- err:
		default: // an earlier error has stopped the worker
		}
		stop()
	}
	go func() {
		defer close(ended)
		d.run()
	}()
	<-taking.Done()
	select {
	case err = <-fatal:
	default:
	}
	select {
	case <-ended:
	case <-time.After(w.stopTimeout):
		overdue.Store(err == nil) // a running job may have caused the error
		abort()
		w.awaitEnd(ctx, ended)
	}
	return err
}

// awaitEnd waits for an aborted worker to return its jobs, for as long as a server responds.
// Otherwise it continues in the background.
func (w *worker) awaitEnd(ctx context.Context, ended <-chan struct{}) {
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
	select {
	case <-ended:
	case <-ctx.Done():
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
	queue       *Queue
	concurrency int
	policy      queueitem.Policy
	handle      func(context.Context, *Delivery) error
	fail        func(error) // stops the worker

	timeout, stopTimeout time.Duration
}

// process handles a claimed job. Canceling running interrupts it. ack writes the job's acknowledgment.
func (w *worker) process(running context.Context, job *Delivery, ack func() error) {
	defer job.Release(detach(running))

	limited := running
	if w.timeout > 0 {
		var stop context.CancelFunc
		limited, stop = context.WithTimeoutCause(running, w.timeout, timeoutError(w.timeout))
		defer stop()
	}
	// Unlike the hold's context, the handler's context is not canceled when the handler calls Ack.
	ctx, cancel := context.WithCancelCause(limited)
	defer cancel(nil)
	defer context.AfterFunc(job.Context(), func() {
		if cause := context.Cause(job.Context()); !errors.Is(cause, ErrReleased) {
			cancel(cause)
		}
	})()
	if w.policy.IsExhausted(job.attempt) {
		slog.Warn("coxswain: job has used its attempts", "job", job.ID(), "attempts", w.policy.MaxAttempts)
		w.putBack(patience.Endless(running), job, nil)
		return
	}
	if w.policy.IsSuspect(job.item.path, job.attempt) {
		slog.Warn("coxswain: job was interrupted before; taking no other while it runs", "job", job.ID(), "limit", suspectPause)
	}
	if err := cmp.Or(context.Cause(running), job.Err()); err != nil {
		_ = job.refund(detach(running)) // it has not started
		w.finish(patience.Endless(running), job, err, ack)
		return
	}
	var err error
	result := w.call(ctx, job)
	select {
	case err = <-result:
		result = nil
	case <-limited.Done(): // if the worker is stopping, finish notices that
	}
	if cause, timedOut := context.Cause(limited).(timeoutError); timedOut {
		err = cause
		if result != nil {
			defer w.awaitHandler(running, job, result, time.After(w.stopTimeout))
		}
	}
	w.finish(patience.Endless(running), job, err, ack)
}

// A timeoutError is the error of an attempt that has exceeded [WorkerOptions.Timeout].
type timeoutError time.Duration

func (e timeoutError) Error() string {
	return "the handler timed out after " + strconv.FormatFloat(time.Duration(e).Seconds(), 'f', -1, 64) + "s"
}

func (timeoutError) Unwrap() error { return context.DeadlineExceeded }

// awaitHandler waits for a handler that has timed out. Nothing can free the slot of one that hangs, so
// the worker then stops, and its supervisor can restart the process.
func (w *worker) awaitHandler(running context.Context, job *Delivery, result <-chan error, limit <-chan time.Time) {
	_ = job.Release(detach(running)) // in case it could not be put back
	select {
	case <-result:
	case <-running.Done():
	case <-limit:
		if len(result) == 0 {
			w.fail(failed("consume", w.queue.path, fmt.Errorf("the handler of %s ignores its timeout", job.ID())))
		}
	}
}

// call runs the handler in its own goroutine, which the handler may end with [runtime.Goexit].
func (w *worker) call(ctx context.Context, job *Delivery) <-chan error {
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
	return result
}

var errNotEnded = errors.New("its handler returned nil after a failed Ack, Finish, Retry, Postpone, Fail or Move; Ack without operations would have finished it")

// finish acknowledges, delays or fails a job whose handler has returned err.
func (w *worker) finish(ctx context.Context, job *Delivery, err error, ack func() error) {
	if job.endedByWrite.Load() {
		if err != nil {
			slog.Warn("coxswain: job failed after it had ended its delivery", "job", job.ID(), "error", err)
		}
		return
	}
	if ctx.Err() != nil {
		slog.Warn("coxswain: job did not finish within StopTimeout", "job", job.ID())
		return
	}
	if cause := job.Err(); cause != nil && !errors.Is(cause, ErrReleased) {
		slog.Warn("coxswain: job was interrupted; unless it was aborted, it will be delivered again", "job", job.ID(), "error", errors.Join(cause, err))
		return
	}
	if err == nil && job.triedToEnd.Load() {
		err = errNotEnded
	} else if err == nil {
		if err = job.endWith(ack); err == nil {
			queueitem.ForgetFailures(ctx, w.queue.c, job.item.path)
		}
	}
	if err != nil {
		slog.Warn("coxswain: job failed", "job", job.ID(), "attempt", job.attempt, "error", err)
		w.putBack(ctx, job, err)
	}
}

// putBack delays or fails a job. cause is nil if the job had no attempt left when it was taken.
func (w *worker) putBack(ctx context.Context, job *Delivery, cause error) {
	switch failed, err := job.putBack(ctx, cause, w.policy); {
	case err != nil:
		slog.Warn("coxswain: cannot delay job", "job", job.ID(), "error", err)
		_ = sleep.For(ctx, workerPause) // the job is released either way
	case failed && w.policy.FailedQueue != "":
		slog.Error("coxswain: job was moved to the failed queue", "job", job.ID(), "to", w.policy.FailedQueue)
	case failed:
		slog.Error("coxswain: job has failed for good", "job", job.ID())
	}
}
