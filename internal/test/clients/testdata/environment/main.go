// Command environment reads the root node with two clients that have no settings of their own.
package main

import (
	"context"
	"log"

	"github.com/coxswain-io/coxswain/client"
)

func main() {
	ctx := context.Background()
	for range 2 {
		c, err := client.Dial(ctx, client.Config{})
		if err != nil {
			log.Fatal(err)
		}
		if _, err := c.Get(ctx, "/"); err != nil {
			log.Fatal(err)
		}
		if err := c.Close(ctx); err != nil {
			log.Fatal(err)
		}
	}
}
