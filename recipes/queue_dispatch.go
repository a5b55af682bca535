package recipes

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
)

// gatherWait is how long a worker lets a new batch of jobs run before its next exchange, unless
// they all finish. Otherwise the first short job to finish would split each batch.
const gatherWait = time.Millisecond

// A dispatcher fills a worker's slots. It acknowledges the finished jobs and claims their successors
// in one exchange. At most one exchange that takes and one that acknowledges are in flight, so jobs
// that finish meanwhile form the next batch. A worker never claims a job that it cannot start.
//
// Its fields belong to the goroutine that calls run.
type dispatcher struct {
	*worker
	taking  context.Context // done once the worker takes no more jobs
	running context.Context // done once the running jobs are interrupted

	freed     chan freedSlot
	exchanged chan exchanged
	jobs      sync.WaitGroup
	looks     queueitem.Looks // shared with the exchanges

	busy           int         // slots in use
	finished       []freedSlot // their jobs wait for the next exchange
	takes, acks    bool        // such an exchange is in flight
	batch          int         // counts the exchanges that claimed jobs
	batchBusy      int         // slots that the latest batch still uses
	gathering      <-chan time.Time
	suspect        *Delivery
	pause          <-chan time.Time // no job is taken until it fires
	failedAttempts retrylog.Streak
}

// A freedSlot reports that a job's handler has returned.
type freedSlot struct {
	job   *Delivery
	batch int
	acked chan error // receives the outcome of the acknowledgment; nil if the job needs none
}

// exchanged is the result of an exchange.
type exchanged struct {
	takes, acks bool
	jobs        []*Delivery
	err         error // from taking
}

// run returns once the worker has stopped taking jobs and all of them have ended. If taking fails for
// good, it calls d.fail, which must cancel d.taking.
func (d *dispatcher) run() {
	defer d.jobs.Wait()
	stopped := d.taking.Done()
	for {
		if d.batchBusy == 0 || d.gathering == nil {
			d.startExchange()
		}
		if d.taking.Err() != nil && d.busy == 0 && len(d.finished) == 0 && !d.takes && !d.acks {
			return
		}
		select {
		case slot := <-d.freed:
			d.free(slot)
		case e := <-d.exchanged:
			if err := d.accept(e); err != nil {
				d.fail(err)
			}
		case <-d.gathering:
			d.gathering = nil
		case <-d.pause:
			d.pause, d.suspect = nil, nil
		case <-stopped:
			stopped = nil
		}
	}
}

func (d *dispatcher) free(slot freedSlot) {
	d.busy--
	if slot.batch == d.batch {
		d.batchBusy--
	}
	if slot.acked != nil {
		d.finished = append(d.finished, slot)
	}
	if slot.job == d.suspect {
		d.pause, d.suspect = nil, nil
	}
}

// startExchange starts the exchange that is due, if any.
func (d *dispatcher) startExchange() {
	var take int
	if !d.takes && d.pause == nil && d.taking.Err() == nil {
		take = d.concurrency - d.busy
	}
	var finished []freedSlot
	if !d.acks {
		n := min(len(d.finished), queueitem.AcksMax)
		finished, d.finished = d.finished[:n], d.finished[n:]
	}
	// While acknowledgments are held up, as by a rate limit, new jobs would only add to them.
	if len(finished) == 0 && (take == 0 || len(d.finished) > 0) {
		return
	}
	d.takes = d.takes || take > 0
	d.acks = d.acks || len(finished) > 0
	go func() { d.exchanged <- d.exchange(finished, take) }()
}

// exchange acknowledges finished and claims up to take jobs. It waits for a job only if it has
// nothing to acknowledge.
func (d *dispatcher) exchange(finished []freedSlot, take int) exchanged {
	e := exchanged{takes: take > 0, acks: len(finished) > 0}
	t := d.queue.newTaker(take, d.policy)
	t.look = d.looks.Of(d.queue.path)
	if !e.acks {
		e.jobs, e.err = t.takeOrWait(d.taking)
		return e
	}
	claims := make([]node, len(finished))
	for i, slot := range finished {
		claims[i] = slot.job.nodes[0]
	}
	t.acks = newAckBatch(claims)
	if e.takes {
		e.jobs, e.err = t.takeNow(d.taking, false)
	}
	t.acks.flush(patience.MustSend(patience.Endless(d.running)), func(ctx context.Context, ops ...client.Op) (results []client.Result, err error) {
		err = d.queue.outlastThrottling(ctx, finished[len(finished)-1].job.Hold, func() (err error) {
			results, err = d.queue.c.Multi(ctx, ops...)
			return err
		})
		return results, err
	})
	for i, slot := range finished {
		slot.acked <- t.acks.errs[i]
	}
	return e
}

// accept starts the jobs that e has claimed. It returns e's error if the worker must stop.
func (d *dispatcher) accept(e exchanged) error {
	d.takes = d.takes && !e.takes
	d.acks = d.acks && !e.acks
	if len(e.jobs) > 0 {
		d.start(e.jobs)
	}
	if !e.takes || d.taking.Err() != nil {
		return nil
	}
	d.failedAttempts.Note("take", d.queue.path, e.err)
	if e.err == nil {
		return nil
	}
	lost := errors.Is(e.err, ErrLost) || errors.Is(e.err, client.ErrSessionExpired)
	if state, _ := d.queue.c.State(); state.Final() || !lost && !client.Retryable(e.err) {
		return e.err
	}
	d.pause = time.After(workerPause)
	return nil
}

func (d *dispatcher) start(jobs []*Delivery) {
	d.batch++
	d.busy += len(jobs)
	d.batchBusy, d.gathering = len(jobs), time.After(gatherWait)
	for _, job := range jobs {
		if d.policy.IsSuspect(job.item.path, job.attempt) {
			d.suspect, d.pause = job, time.After(suspectPause)
		}
		slot := freedSlot{job: job, batch: d.batch}
		d.jobs.Go(func() {
			d.process(d.running, job, func() error {
				slot.acked = make(chan error, 1)
				d.freed <- slot
				select {
				case err := <-slot.acked:
					return err
				case <-d.running.Done():
					return contextError(d.running)
				}
			})
			if slot.acked == nil {
				d.freed <- slot
			}
		})
	}
}
