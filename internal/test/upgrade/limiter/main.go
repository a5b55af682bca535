// Command limiter raises the rate of a busy rate limiter, and exits with status 1 if its callers
// then pause. It is built with the packages of the latest release and of this source.
//
//	limiter SERVER
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

const (
	processes = 20
	pauseMax  = 4 * time.Second // four tokens at the lower rate
)

func main() {
	ctx, served := context.Background(), make(chan struct{})
	for range processes {
		limiter := newLimiter(ctx)
		go func() {
			for {
				check(limiter.Wait(ctx, 1))
				served <- struct{}{}
			}
		}()
	}
	for call := range 30 {
		if call == 3 {
			check(newLimiter(ctx).SetLimit(ctx, 2, 1))
		}
		select {
		case <-served:
		case <-time.After(pauseMax):
			log.Fatalf("no call was served for %v after call %d", pauseMax, call)
		}
	}
}

// newLimiter returns a limiter with a session of its own.
func newLimiter(ctx context.Context) *recipes.RateLimiter {
	c, err := client.Dial(ctx, client.Config{Servers: os.Args[1:]})
	check(err)
	return recipes.NewRateLimiter(c, "/limiter", 1, 1)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
