package workload

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// resultsLast is how long results are kept, which is longer than any run.
const resultsLast = time.Hour

// newQueue returns a queue that nothing else uses, so that a step knows all of its jobs.
func (r *recipeRun) newQueue(w *worker) *recipes.Queue {
	return recipes.NewQueue(w.session.client, fmt.Sprintf("%s/queue-%x", r.top, w.random.Uint64()))
}

// mustStore reports whether a job that is added from now on must keep its progress and result.
func (r *recipeRun) mustStore() bool { return r.cfg.Raised() && !r.cfg.MayLackSpace }

// checkResult checks a finished job against the result of the attempt that acknowledged it.
func (r *recipeRun) checkResult(got recipes.Job, attempt int64, result string, mustStore bool) error {
	switch {
	case !mustStore && (got.State == recipes.ItemUnknown || got.ResultDropped):
		r.count("result not stored")
	case got.State != recipes.ItemFinished || got.Attempts != attempt || string(got.Result) != result:
		return fmt.Errorf("F6: %s is %s after %d attempts with result %q, but attempt %d finished it with %q",
			got.ID, got.State, got.Attempts, got.Result, attempt, result)
	case attempt > 1:
		r.count("result of a later attempt")
	}
	return nil
}

// followJob takes a job up to three times, and looks up the progress of each attempt.
func (r *recipeRun) followJob(ctx context.Context, w *worker) error {
	queue, mustStore := r.newQueue(w), r.mustStore()
	if _, err := queue.Put(ctx, nil); err != nil {
		return err
	}
	for {
		d, err := queue.Take(ctx)
		if err != nil {
			return err
		}
		defer d.Release(ctx) // if a fault interrupts the attempt
		if err := r.reportProgress(ctx, queue, d, mustStore); err != nil {
			return err
		}
		switch next := w.random.IntN(4); {
		case next > 1 || d.Attempt() > 2:
			return r.finishOrAbort(ctx, w, queue, d, mustStore)
		case next == 0:
			err = d.Release(ctx)
		default:
			err = d.Retry(ctx, time.Millisecond)
		}
		if err != nil {
			return err
		}
	}
}

// reportProgress checks that an attempt starts without progress, and then shows its own.
func (r *recipeRun) reportProgress(ctx context.Context, queue *recipes.Queue, d *recipes.Delivery, mustStore bool) error {
	progress := fmt.Sprint("attempt ", d.Attempt())
	before, err := queue.Job(ctx, d.ID())
	if err != nil {
		return err
	}
	if before.Progress != nil {
		return fmt.Errorf("F7: %s of %s starts with progress %q", progress, d.ID(), before.Progress)
	}
	if err := d.Progress(ctx, []byte(progress)); err != nil {
		return err
	}
	switch after, err := queue.Job(ctx, d.ID()); {
	case err != nil:
		return err
	case string(after.Progress) == progress:
		r.count("progress seen")
	case after.Progress != nil, mustStore && after.State == recipes.ItemClaimed:
		return fmt.Errorf("F7: %s has progress %q, want %q", d.ID(), after.Progress, progress)
	}
	return nil
}

// finishOrAbort does both at about the same time, and checks that the lookup agrees with the winner.
func (r *recipeRun) finishOrAbort(ctx context.Context, w *worker, queue *recipes.Queue, d *recipes.Delivery, mustStore bool) error {
	const result = "done"
	var finishErr, abortErr error
	calls := []func(){
		func() { _, finishErr = d.Finish(ctx, []byte(result), resultsLast) },
		func() { abortErr = queue.Abort(ctx, d.ID()) },
	}
	var racing sync.WaitGroup
	first := w.random.IntN(2)
	racing.Go(calls[first])
	pause(ctx, w.random, r.cfg.Think/10)
	racing.Go(calls[1-first])
	racing.Wait()
	for _, err := range []error{finishErr, abortErr} {
		if err != nil && !isFault(err) && !errors.Is(err, client.ErrNoNode) {
			return err
		}
	}
	switch got, err := queue.Job(ctx, d.ID()); {
	case finishErr == nil && abortErr == nil:
		return fmt.Errorf("F8: %s was both finished and aborted", d.ID())
	case err != nil:
		return err
	case finishErr == nil:
		return r.checkResult(got, int64(d.Attempt()), result, mustStore)
	case errors.Is(abortErr, client.ErrNoNode):
		return finishErr // only a fault can have hidden its success
	case abortErr != nil:
		return abortErr
	case got.State == recipes.ItemCanceled:
		r.count("running job aborted")
	case mustStore || got.State != recipes.ItemUnknown:
		return fmt.Errorf("F8: %s is %s after it was aborted", d.ID(), got.State)
	}
	return nil
}

// repeatKey adds a job again while it waits for its first or second attempt, and once more after
// aborting it. Most keys are so short that only the waiting job keeps them.
func (r *recipeRun) repeatKey(ctx context.Context, w *worker) error {
	queue, raised := r.newQueue(w), r.cfg.Raised()
	keep := []time.Duration{time.Millisecond, time.Millisecond, resultsLast}[w.random.IntN(3)]
	key, short := recipes.Key("key", keep), keep == time.Millisecond
	delay := time.Duration(w.random.IntN(2)) * time.Millisecond
	first, err := queue.PutAfter(ctx, delay, nil, key)
	if err != nil {
		return err
	}
	if w.random.IntN(2) == 0 {
		d, err := queue.Take(ctx)
		if err != nil {
			return err
		}
		defer d.Release(ctx) // if Retry fails
		if err := d.Retry(ctx, resultsLast); err != nil {
			return err
		}
	}
	pause(ctx, w.random, r.cfg.Timeout/4) // the leader deletes an expired key after about 0.5 s
	switch second, err := queue.Put(ctx, nil, key); {
	case err != nil:
		return err
	case second != first && (raised || !short):
		return fmt.Errorf("F9: %s was added while %s waits with the same key", second, first)
	case second != first:
		r.count("key ended before the raise")
		return nil
	case raised && short:
		r.count("key kept by a waiting job")
	}
	if err := queue.Abort(ctx, first); err != nil {
		return err
	}
	third, err := queue.Put(ctx, nil, key)
	if err != nil {
		return err
	}
	if third == first {
		return fmt.Errorf("F9: the key of %s outlasts its abort", first)
	}
	return queue.Cancel(ctx, third)
}
