// Command worker is the Go counterpart of testdata/jobs.py, which describes it.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func handle(ctx context.Context, job *recipes.Delivery) error {
	name := string(job.Data())
	kind, _, _ := strings.Cut(name, "-")
	switch {
	case kind == "bad", kind == "flaky" && job.Attempt() == 1:
		return errors.New("the job has failed")
	case kind == "slow":
		time.Sleep(500 * time.Millisecond)
	case kind == "endless", kind == "long" && os.Args[1] == "replica":
		time.Sleep(time.Hour)
	case kind == "crash":
		time.Sleep(200 * time.Millisecond)
		os.Exit(9)
	}
	_, err := job.Ack(ctx, client.CreateOp("/results/"+name, fmt.Append(nil, job.Attempt()), client.Parents()))
	return err
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	c, err := client.Dial(context.Background(), client.Config{Renew: true, SessionTimeout: 4 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("started")
	jobs := recipes.NewQueue(c, "/queues/jobs")
	if os.Args[1] == "pool" {
		err = runPool(ctx, jobs)
	} else {
		options := recipes.WorkerOptions{Concurrency: 8, MaxAttempts: 3, FailedQueue: "/queues/failed", RetryDelay: 10 * time.Millisecond}
		if os.Args[1] == "replica" {
			options.Concurrency, options.StopTimeout = 64, 100*time.Millisecond
		}
		err = jobs.Consume(ctx, handle, options)
	}
	if err := errors.Join(err, c.Close(context.Background())); err != nil {
		log.Fatal(err)
	}
}

func runPool(ctx context.Context, jobs *recipes.Queue) error {
	pool, ctx := errgroup.WithContext(ctx)
	for range 8 {
		pool.Go(func() error {
			for {
				job, err := jobs.Take(ctx)
				if err != nil {
					return err
				}
				if err := errors.Join(handle(ctx, job), job.Release(ctx)); err != nil {
					return err
				}
			}
		})
	}
	return pool.Wait()
}
