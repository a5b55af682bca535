// Command settings follows a configuration that operators change while it runs:
//
//	cox config set limits '{"rate": 100}'
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// Limits are the settings, in JSON.
type Limits struct {
	Rate int `json:"rate"` // requests per second
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c, err := client.Dial(ctx, client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close(ctx)
	err = follow(ctx, c, func(l Limits) { log.Printf("%d requests per second from now on", l.Rate) })
	if ctx.Err() == nil {
		log.Print(err)
	}
}

// follow calls apply with the present limits and with each later value, until ctx ends.
func follow(ctx context.Context, c *client.Client, apply func(Limits)) error {
	limits := recipes.NewConfig(c, "limits", recipes.WithValidation(func(l Limits) error {
		if l.Rate < 1 {
			return errors.New("the rate must be at least 1") // such a value is not applied
		}
		return nil
	}))
	watch, err := limits.Watch(ctx)
	if err != nil {
		return err
	}
	defer watch.Close()
	for applied := client.Zxid(0); ; {
		now, changed := watch.Value()
		if now.Zxid != applied { // 0: nobody has set it yet
			apply(now.Value)
			applied = now.Zxid
		}
		select {
		case <-changed:
		case <-watch.Done():
			return watch.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
