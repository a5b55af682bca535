// Command worker handles eight jobs at a time, on any number of machines. It first adds its arguments
// to the queue. After SIGTERM it lets the running jobs finish.
package main

import (
	"context"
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
	defer c.Close(ctx)
	jobs := recipes.NewQueue(c, "jobs")
	for _, job := range os.Args[1:] {
		if _, err := jobs.Put(ctx, []byte(job)); err != nil {
			log.Print(err)
			return
		}
	}
	options := recipes.WorkerOptions{Concurrency: 8, MaxAttempts: 5}
	if err := jobs.Consume(ctx, handle, options); err != nil {
		log.Print(err)
	}
}

// handle does one job. If it fails, or this process dies before Ack, the job is retried.
func handle(ctx context.Context, job *recipes.Delivery) error {
	result := "done: " + string(job.Data())
	log.Printf("%s (attempt %d)", result, job.Attempt())

	// One transaction removes the job, stores its result and counts it, so each job counts once. A
	// name that is enqueued again keeps its first result.
	store := client.CreateOp("/results/"+url.PathEscape(string(job.Data())), []byte(result), client.Parents(), client.IfAbsent())
	counter := client.CreateOp("/finished", []byte("0"), client.IfAbsent())
	_, err := job.Ack(ctx, store, counter, client.IncrOp("/finished", 1))
	return err
}
