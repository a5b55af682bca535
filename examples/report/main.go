// Command report makes the report of the day once, on however many machines it is started.
package main

import (
	"context"
	"log"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func main() {
	if err := report(context.Background(), time.Now().Format(time.DateOnly), count); err != nil {
		log.Fatal(err)
	}
}

// report calls work under a lock and stores the result, unless there is one for that day.
func report(ctx context.Context, day string, work func(context.Context) ([]byte, error)) error {
	c, err := client.Dial(ctx, client.Config{})
	if err != nil {
		return err
	}
	defer c.Close(ctx)

	held, err := recipes.NewLock(c, "report").Acquire(ctx) // waits its turn
	if err != nil {
		return err
	}
	defer held.Release(ctx)

	path := "/reports/" + day
	_, done, err := c.Exists(ctx, path)
	if err != nil {
		return err
	}
	if done {
		log.Printf("%s already exists", path)
		return nil
	}
	result, err := work(held.Context()) // ends before another process can get the lock
	if err != nil {
		return err
	}
	_, err = held.Commit(ctx, client.CreateOp(path, result, client.Parents())) // if the lock is still held
	if err != nil {
		return err
	}
	log.Printf("wrote %s: %s", path, result)
	return nil
}

func count(context.Context) ([]byte, error) {
	return []byte("42 orders"), nil // a minute of work
}
