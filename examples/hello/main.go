// Command hello takes a lock, writes a node while it holds the lock, and reads it back.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func main() {
	if err := hello(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func hello(ctx context.Context) error {
	c, err := client.Dial(ctx, client.Config{}) // COXSWAIN_SERVERS, or a server on this machine
	if err != nil {
		return err
	}
	defer c.Close(ctx) // works even if ctx is done

	held, err := recipes.NewLock(c, "hello").Acquire(ctx) // waits its turn
	if err != nil {
		return err
	}
	defer held.Release(ctx)

	_, err = held.Commit(ctx, client.CreateOp("/greetings/hello-", []byte("hello"), client.Sequential(), client.Parents()))
	if err != nil {
		return err // nothing was written if the lock was lost before
	}
	names, _, err := c.Children(ctx, "/greetings")
	fmt.Println(names, err)
	return err
}
