// Command worker drains a queue under a semaphore and a rate limiter. It is built with the packages
// of the latest release and of this source, and records in the tree what
// TestRecipesAreSharedWithRelease checks.
//
//	worker NAME SERVER...
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

const retryDelay = 200 * time.Millisecond

func main() {
	ctx := context.Background()
	c, err := client.Dial(ctx, client.Config{Servers: os.Args[2:], SessionTimeout: 4 * time.Second, Renew: true})
	if err != nil {
		log.Fatal(err)
	}
	limiter := recipes.NewRateLimiter(c, "/limiter", 1, 1) // the test has stored the limits
	for {
		if err := work(ctx, c, limiter); err != nil {
			log.Print(err)
		}
	}
}

// work handles one job, whose data is the Unix time in nanoseconds before which it must not run.
func work(ctx context.Context, c *client.Client, limiter *recipes.RateLimiter) (err error) {
	job, err := recipes.NewQueue(c, "/queue").Take(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, job.Release(ctx)) }()
	due, err := strconv.ParseInt(string(job.Data()), 10, 64)
	if err != nil {
		return err
	}
	early := time.Now().UnixNano() < due
	if job.Attempt() == 1 && !early {
		return job.Retry(ctx, retryDelay)
	}
	permit, err := recipes.NewSemaphore(c, "/semaphore", 0).Acquire(ctx, 1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, permit.Release(ctx)) }()
	began := time.Now()
	if err := limiter.Wait(ctx, 1); err != nil {
		return err
	}
	record := fmt.Appendln(nil, os.Args[1], job.ID(), early, began.UnixNano(), time.Now().UnixNano())
	_, err = job.Ack(ctx, client.CreateOp("/done-", record, client.Sequential()))
	return err
}
