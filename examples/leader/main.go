// Command leader runs on several machines. One of them at a time leads and writes the plan.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	host, err := os.Hostname()
	if err == nil {
		err = run(ctx, host)
	}
	if err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
}

// run campaigns and leads, again and again, until ctx ends.
func run(ctx context.Context, name string) error {
	c, err := client.Dial(ctx, client.Config{Renew: true}) // go on with a new session when one has expired
	if err != nil {
		return err
	}
	defer c.Close(ctx) // works even if ctx is done

	election := recipes.NewElection(c, "planner")
	for {
		term, err := election.Campaign(ctx, []byte(name)) // waits until this process leads
		if errors.Is(err, client.ErrSessionExpired) {
			continue // campaign again in the new session
		}
		if err != nil {
			return err
		}
		log.Printf("%s leads, term %d", name, term.Term())
		err = lead(ctx, term, name)
		log.Printf("%s leads no more: %v", name, err)
		if err := term.Resign(ctx); err != nil {
			log.Print(err) // the next leader has to wait until the session expires
		}
	}
}

// lead writes a plan each second, until this process leads no more or ctx ends.
func lead(ctx context.Context, term *recipes.Leadership, name string) error {
	for step := 1; ; step++ {
		plan := fmt.Sprintf("step %d by %s", step, name)
		// Commit writes while this process leads or not at all, even if the process was paused before this line.
		_, err := term.Commit(ctx,
			client.CreateOp("/plan", nil, client.IfAbsent()),
			client.SetOp("/plan", []byte(plan)))
		if err != nil {
			return err
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return ctx.Err()
		case <-term.Context().Done(): // ends before another process can lead
			return context.Cause(term.Context())
		}
	}
}
