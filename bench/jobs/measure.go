package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/bench/load"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

const (
	pace      = 10 * time.Millisecond // between the jobs of a paced workload
	fillBatch = 500
)

var payload = bytes.Repeat([]byte("x"), 100)

// A workload is a number of empty jobs, for workers that share one process and client.
type workload struct {
	workers, concurrency, jobs int
	paced                      bool // the jobs arrive one by one, once all workers are waiting
	results                    bool // a producer adds each job once it has the previous one's result
}

func (l workload) String() string {
	if l.results {
		return "add and await result"
	}
	if l.paced {
		return fmt.Sprint(l.workers, " waiting")
	}
	return fmt.Sprint("concurrency ", l.concurrency)
}

// A sample has CPU times in microseconds per job, and a rate in jobs per second.
type sample struct{ server, worker, rate float64 }

// A worker is a process that reads commands from its standard input, and prints "ok" after each:
//
//	run WORKERS CONCURRENCY JOBS   start workers, and respond once they have called JOBS handlers
//	stop                           stop them gracefully
//	results JOBS                   add jobs one by one, and await each one's result; only in Node
//	fill JOBS                      add jobs; only for BullMQ
type worker struct {
	name           string
	pid, serverPID int
	input          io.Writer
	output         *bufio.Scanner
	producer       *client.Client // nil for BullMQ
	queue          *recipes.Queue
}

func (w *worker) ask(command ...any) error {
	if _, err := fmt.Fprintln(w.input, command...); err != nil {
		return err
	}
	if !w.output.Scan() || w.output.Text() != "ok" {
		return fmt.Errorf("no response to %v", command)
	}
	return nil
}

func (w *worker) measure(ctx context.Context, l workload) (sample, error) {
	run := func() error { return w.ask("run", l.workers, l.concurrency, l.jobs) }
	var s sample
	var err error
	if l.results {
		s, err = w.time(l.jobs, func() error { return w.ask("results", l.jobs) })
	} else if l.paced {
		// The server's time includes adding the jobs, but not starting and stopping the workers.
		running, ctx := errgroup.WithContext(ctx)
		running.Go(run)
		if err := w.awaitWaiters(ctx, l.workers); err != nil {
			return s, err
		}
		s, err = w.time(l.jobs, func() error {
			ticks := time.Tick(pace)
			for range l.jobs {
				<-ticks
				if _, err := w.queue.Put(ctx, payload); err != nil {
					return err
				}
			}
			return running.Wait()
		})
		if err == nil {
			err = w.ask("stop")
		}
	} else if err = w.fill(ctx, l.jobs); err == nil {
		s, err = w.time(l.jobs, func() error { return errors.Join(run(), w.ask("stop")) })
	}
	if err != nil || w.queue == nil {
		return s, err
	}
	left, err := w.queue.Len(ctx)
	if err == nil && left > 0 {
		err = fmt.Errorf("%d jobs were not acknowledged", left)
	}
	return s, err
}

func (w *worker) fill(ctx context.Context, jobs int) error {
	if w.queue == nil {
		return w.ask("fill", jobs)
	}
	for batch := range slices.Chunk(make([]client.Op, jobs), fillBatch) {
		for i := range batch {
			batch[i] = w.queue.PutOp(payload)
		}
		if _, err := w.producer.Multi(ctx, batch...); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) awaitWaiters(ctx context.Context, want int) error {
	for range client.Until(ctx, time.Tick(100*time.Millisecond)) {
		if n, err := w.queue.Consumers(ctx); err != nil || n >= int64(want) {
			return err
		}
	}
	return context.Cause(ctx)
}

// time measures work, which handles the given number of jobs.
func (w *worker) time(jobs int, work func() error) (sample, error) {
	cpu := func() (server, worker float64, _ error) {
		server, serverErr := load.CPUSeconds([]int{w.serverPID})
		worker, workerErr := load.CPUSeconds([]int{w.pid})
		return server, worker, errors.Join(serverErr, workerErr)
	}
	server0, worker0, beforeErr := cpu()
	began := time.Now()
	err := work()
	elapsed := time.Since(began)
	server1, worker1, afterErr := cpu()
	n := float64(jobs)
	return sample{(server1 - server0) * 1e6 / n, (worker1 - worker0) * 1e6 / n, n / elapsed.Seconds()}, errors.Join(beforeErr, err, afterErr)
}
