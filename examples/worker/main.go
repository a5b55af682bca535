// Command worker takes jobs from a queue, one at a time, on any number of machines. Its arguments are put into the queue first.
package main

import (
	"context"
	"errors"
	"log"
	"net/url"
	"os"
	"os/signal"
	"syscall"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c, err := client.Dial(ctx, client.Config{Renew: true}) // continue in a new session after an expiry
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close(context.WithoutCancel(ctx))
	jobs := recipes.NewQueue(c, "/queues/jobs")
	for _, job := range os.Args[1:] {
		if _, err := jobs.Put(ctx, []byte(job)); err != nil {
			log.Print(err)
			return
		}
	}
	for {
		err := workOnce(ctx, jobs)
		if errors.Is(err, recipes.ErrLost) || errors.Is(err, client.ErrSessionExpired) {
			log.Print(err) // another worker gets the job
		} else if err != nil {
			if ctx.Err() == nil {
				log.Print(err)
			}
			return
		}
	}
}

// workOnce waits for a job and does it. If this process dies before Ack, another worker gets the job.
func workOnce(ctx context.Context, jobs *recipes.Queue) error {
	job, err := jobs.Take(ctx)
	if err != nil {
		return err
	}
	defer job.Release(context.WithoutCancel(ctx)) // gives the job back, unless it was acknowledged

	result := "done: " + string(job.Data())
	log.Printf("%s (attempt %d)", result, job.Attempt())

	// One transaction removes the job, stores its result and counts it, so each job counts once. A
	// name that is enqueued again keeps its first result.
	store := client.CreateOp("/results/"+url.PathEscape(string(job.Data())), []byte(result), client.Parents(), client.IfAbsent())
	counter := client.CreateOp("/finished", []byte("0"), client.IfAbsent())
	_, err = job.Ack(ctx, store, counter, client.IncrOp("/finished", 1))
	return err
}
