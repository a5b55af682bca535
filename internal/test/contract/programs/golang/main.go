// Command golang runs the commands of the client contract with the Go client. The protocol is
// described in ../../program_test.go.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

func main() {
	if err := serve(); err != nil {
		fmt.Println("exited:", err)
		os.Exit(1)
	}
}

func serve() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	ttl, err := time.ParseDuration(os.Getenv("TTL") + "s")
	if err != nil {
		return err
	}
	c, err := client.Dial(ctx, client.Config{SessionTimeout: ttl})
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	if name := os.Getenv("NAMESPACE"); name != "" {
		if c, err = c.Namespace(ctx, name); err != nil {
			return err
		}
	}
	for input := bufio.NewScanner(os.Stdin); ctx.Err() == nil && input.Scan(); {
		words := strings.Fields(input.Text())
		if words[0] == "&" {
			go func() { report("ended", run(ctx, c, words[1], words[2], words[3:])) }()
			continue
		}
		interruptible, stop := signal.NotifyContext(ctx, os.Interrupt)
		fmt.Println("started")
		err := run(interruptible, c, words[0], words[1], words[2:])
		stop()
		report("returned", err)
	}
	return nil
}

func report(event string, err error) {
	if err != nil {
		fmt.Println(event, "error:", err)
		return
	}
	fmt.Println(event, "ok")
}
