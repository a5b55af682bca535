package client_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"

	"github.com/coxswain-io/coxswain/client"
)

// A program that announces itself and prints what changes, until it is interrupted.
func Example() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	c, err := client.Dial(ctx, client.Config{Renew: true}) // the servers in COXSWAIN_SERVERS, or the one on this machine
	if err != nil {
		return err
	}
	defer c.Close(ctx)

	if _, err := c.Register(ctx, "/workers/w-", []byte("10.0.0.1:80"), client.Sequential(), client.Parents()); err != nil {
		return err
	}
	changes, err := c.AddWatch(ctx, "/workers", client.Recursive(), client.WithNode())
	if err != nil {
		return err
	}
	defer changes.Close()
	for event := range client.Until(ctx, changes.C()) {
		fmt.Println(event.Type, event.Path, string(event.Data))
	}
	return changes.Err() // nil if it was interrupted
}
