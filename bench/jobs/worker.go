package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// work is the Go worker. The type worker describes its commands.
func work(ctx context.Context) error {
	c, err := client.Dial(ctx, client.Config{Servers: []string{*asWorker}, Renew: true})
	if err != nil {
		return err
	}
	defer c.Close(context.WithoutCancel(ctx))
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		var workers, concurrency, jobs int
		if _, err := fmt.Sscanf(commands.Text(), "run %d %d %d", &workers, &concurrency, &jobs); err != nil {
			return err
		}
		var handled atomic.Int64
		handle := func(context.Context, *recipes.Delivery) error {
			if handled.Add(1) == int64(jobs) {
				fmt.Println("ok")
			}
			return nil
		}
		ctx, stop := context.WithCancel(ctx)
		var running errgroup.Group
		for range workers {
			running.Go(func() error {
				return recipes.NewQueue(c, queuePath).Consume(ctx, handle, recipes.WorkerOptions{Concurrency: concurrency})
			})
		}
		go func() {
			commands.Scan()
			stop()
		}()
		if err := running.Wait(); err != nil {
			return err
		}
		fmt.Println("ok")
	}
	return nil
}
