// Command coxbench measures a coxswain cluster under load: operations per second, their latency, and what they cost the servers;
// how fast watches report changes; and, with servers of its own, how long outages last.
//
//	coxbench --servers a:7181,b:7181,c:7181 --workload set --clients 64
//	coxbench --local 3         starts a cluster on loopback and measures the basic figures
//
// coxbench --help lists the workloads, the columns and the exit statuses. Package bench/load does the work.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/bench/load"
)

// Exit statuses.
const (
	exitFailed      = 1
	exitUsage       = 2
	exitInterrupted = 130 // as shells have it
)

type usageError struct{ error }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	app := newApp(func(c *cli.Context) error { return bench(ctx, c) })
	err := app.Run(os.Args)
	os.Exit(tell(err))
}

// tell prints an error and returns the exit status.
func tell(err error) int {
	if err == nil {
		return 0
	}
	if errors.Is(err, context.Canceled) {
		fmt.Fprintln(os.Stderr, "coxbench: interrupted")
		return exitInterrupted
	}
	fmt.Fprintln(os.Stderr, "coxbench:", err)
	if errors.As(err, new(usageError)) {
		fmt.Fprintln(os.Stderr, "see coxbench --help")
		return exitUsage
	}
	if errors.Is(err, load.ErrUnreachable) {
		fmt.Fprintln(os.Stderr, "check that a majority of the cluster is running, or select servers with --servers HOST:PORT,… or COXSWAIN_SERVERS")
	}
	return exitFailed
}
