// Command environment reads the root node with two clients whose only settings are SERVER and
// NAMESPACE, if those variables are set.
package main

import (
	"context"
	"log"
	"os"
	"strings"

	"github.com/coxswain-io/coxswain/client"
)

func main() {
	ctx := context.Background()
	for range 2 {
		c, err := client.Dial(ctx, client.Config{Servers: strings.Fields(os.Getenv("SERVER"))})
		if name := os.Getenv("NAMESPACE"); err == nil && name != "" {
			c, err = c.Namespace(ctx, name)
		}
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
