package workload

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

// A job is what the clients know about the job whose data is its number. Its fields are guarded by
// recipeRun.mu.
type job struct {
	id        string // empty until a producer or a worker has seen the job
	handled   bool
	mustStore bool // see recipeRun.mustStore
}

// The number of a job decides what happens to it, so that handlers need no randomness.
func hasKey(number int) bool    { return number%2 == 0 }
func failsOnce(number int) bool { return number%5 == 0 }
func hasResult(number int) bool { return number%3 == 0 } // other jobs are acknowledged in batches

// usesFinish reports whether a job also leaves its result in the queue.
func usesFinish(number int) bool { return hasResult(number) && number%9 != 0 }

// recentJobs is how far back a producer goes to add a job with a key again.
const recentJobs = 8

var errJob = errors.New("the job has failed")

func (r *recipeRun) queue(w *worker) *recipes.Queue {
	return recipes.NewQueue(w.session.client, r.top+"/queue")
}

func (r *recipeRun) resultPath(number int) string { return fmt.Sprint(r.top, "/result-", number) }

// addJob adds a new job, or repeats a recent one that has a key.
func (r *recipeRun) addJob(ctx context.Context, w *worker) error {
	r.mu.Lock()
	number := len(r.jobs) - 1 - w.random.IntN(recentJobs)
	if number < 0 || !hasKey(number) {
		number = len(r.jobs)
		r.jobs = append(r.jobs, &job{mustStore: r.mustStore()})
	}
	repeated := r.jobs[number].id != ""
	r.mu.Unlock()

	var id string
	put := func(options ...recipes.PutOption) (err error) {
		id, err = r.queue(w).Put(ctx, []byte(strconv.Itoa(number)), options...)
		return err
	}
	var err error
	if hasKey(number) {
		err = put(recipes.Key(strconv.Itoa(number), lifetime))
	} else {
		err = put()
	}
	if err != nil {
		return err
	}
	if repeated {
		r.count("job de-duplicated")
	}
	return r.identify(number, id)
}

// identify records a job's ID, and fails if the job already has another.
func (r *recipeRun) identify(number int, id string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	j := r.jobs[number]
	if j.id != "" && j.id != id {
		return fmt.Errorf("F1: job %d was added as %s and as %s", number, j.id, id)
	}
	j.id = id
	return nil
}

func (r *recipeRun) consumeBriefly(ctx context.Context, w *worker) error {
	return r.consumeDuring(ctx, w, func(ctx context.Context) error {
		pause(ctx, w.random, 2*r.cfg.Think)
		return nil
	})
}

// drain consumes jobs until none is left.
func (r *recipeRun) drain(ctx context.Context, w *worker) error {
	return r.consumeDuring(ctx, w, func(ctx context.Context) error {
		return testkit.Wait(ctx, func() bool {
			left, err := r.queue(w).Len(ctx)
			return err == nil && left == 0
		})
	})
}

// consumeDuring runs a worker until wait returns.
func (r *recipeRun) consumeDuring(ctx context.Context, w *worker, wait func(context.Context) error) error {
	consuming, stop := context.WithCancel(ctx)
	defer stop()
	options := recipes.WorkerOptions{
		Concurrency: 3, RetryDelay: r.cfg.Timeout / 50, MaxRetryDelay: r.cfg.Timeout / 10, StopTimeout: r.cfg.Timeout / 4,
	}
	violations, stopped := make(chan error, 1), make(chan error)
	go func() {
		stopped <- r.queue(w).Consume(consuming, func(ctx context.Context, d *recipes.Delivery) error {
			err := r.handle(ctx, d, options)
			if err != nil && !isFault(err) {
				select {
				case violations <- err:
				default: // the first one is enough
				}
			}
			return err
		}, options)
	}()
	waitErr := wait(ctx)
	stop()
	err := <-stopped
	switch {
	case len(violations) > 0:
		return <-violations
	case err != nil:
		return err
	}
	return waitErr
}

func (r *recipeRun) handle(ctx context.Context, d *recipes.Delivery, options recipes.WorkerOptions) error {
	number, err := strconv.Atoi(string(d.Data()))
	if err == nil {
		err = r.identify(number, d.ID())
	}
	if err != nil {
		return err
	}
	if d.Attempt() > 1 {
		r.count("job delivered again")
	} else if failsOnce(number) {
		_, err := d.PutBack(ctx, errJob, options)
		return err
	}
	r.mu.Lock()
	r.jobs[number].handled = true
	r.mu.Unlock()
	if !hasResult(number) {
		return nil
	}
	result := fmt.Append(nil, d.Attempt())
	store := client.CreateOp(r.resultPath(number), result)
	if usesFinish(number) {
		_, err = d.Finish(ctx, result, resultsLast, store)
	} else {
		_, err = d.Ack(ctx, store)
	}
	if errors.Is(err, client.ErrNodeExists) {
		return fmt.Errorf("F1: job %d was finished twice", number)
	}
	return err
}

// checkJobs checks that every job that anyone has seen was finished. The queue must be empty.
func (r *recipeRun) checkJobs(ctx context.Context, w *worker) error {
	r.mu.Lock()
	var seen []job
	for _, j := range r.jobs {
		seen = append(seen, *j)
	}
	r.mu.Unlock()
	for number, j := range seen {
		if j.id == "" {
			continue
		}
		finished := j.handled
		if finished && hasResult(number) {
			var err error
			if _, finished, err = w.session.client.Exists(ctx, r.resultPath(number)); err != nil {
				return err
			}
		}
		if !finished {
			return fmt.Errorf("F1: job %d (%s) was lost", number, j.id)
		}
		if usesFinish(number) {
			if err := r.compareResults(ctx, w, number, j); err != nil {
				return err
			}
		}
		r.count("jobs finished")
	}
	return nil
}

// compareResults checks a job's result against the node that its acknowledgment has created.
func (r *recipeRun) compareResults(ctx context.Context, w *worker, number int, j job) error {
	node, err := w.session.client.Get(ctx, r.resultPath(number))
	if err != nil {
		return err
	}
	attempt, err := strconv.ParseInt(string(node.Data), 10, 64)
	if err != nil {
		return err
	}
	got, err := r.queue(w).Job(ctx, j.id)
	if err != nil {
		return err
	}
	return r.checkResult(got, attempt, string(node.Data), j.mustStore)
}

// pauseQueue checks that a new queue delivers its job only after it was resumed.
func (r *recipeRun) pauseQueue(ctx context.Context, w *worker) error {
	queue := r.newQueue(w)
	if err := queue.Pause(ctx); err != nil {
		return err
	}
	if _, err := queue.Put(ctx, nil); err != nil {
		return err
	}
	switch d, err := queue.TryTake(ctx); {
	case err == nil:
		return fmt.Errorf("F2: a paused queue has delivered %s", d.ID())
	case !errors.Is(err, recipes.ErrEmpty):
		return err
	}
	if err := queue.Resume(ctx); err != nil {
		return err
	}
	d, err := queue.TryTake(ctx)
	if errors.Is(err, recipes.ErrEmpty) {
		return errors.New("F2: a resumed queue does not deliver its job")
	}
	if err != nil {
		return err
	}
	r.count("queue paused")
	defer d.Release(ctx) // if the acknowledgment fails
	_, err = d.Ack(ctx)
	return err
}
