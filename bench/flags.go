package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/bench/load"
)

const examples = `Examples:

  coxbench --workload set --clients 64                    peak throughput of 64 clients
  coxbench --workload set,get --clients 64 --rounds 5     medians of five interleaved rounds
  coxbench --workload mix --clients 64 --rate 5000        latency at 5000 operations per second
  coxbench --workload get --clients 64 --picture get.svg  a chart of latency against load
  coxbench --local 3 --workload failover                  start three servers and kill the leader
`

const columns = `Columns:

  ops/s      responses per second, excluding the warm-up
  p50 … max  latency percentiles in milliseconds; with --rate, measured from each call's scheduled
             start, so that a stall counts against every call that it delays
  CPU µs/op  user and system time of all servers per operation (needs --local or --pids)
  MB         resident memory of the largest server (needs --local or --pids)

  Additional figures follow each row, with their unit as a name suffix. With several rounds, the row
  shows the median and the range follows. A ! marks failed calls, stalls and missed rates.

Exit status: 0 success, 1 failure, 2 usage error, 130 interrupted (after printing partial results).`

// newApp returns the command, which calls action.
func newApp(action cli.ActionFunc) *cli.App {
	app := &cli.App{
		Name: "coxbench", Usage: "measure a coxswain cluster", UsageText: "coxbench [OPTIONS]", HideHelpCommand: true,
		Description: describeWorkloads() + examples + "\n" + columns,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "servers", Aliases: []string{"s"}, Value: "127.0.0.1:7181", EnvVars: []string{"COXSWAIN_SERVERS"}, Usage: "client addresses, `HOST:PORT,…`"},
			&cli.StringFlag{Name: "workload", Aliases: []string{"w"}, Usage: "workloads and scenarios to run, in order, `NAME,…`"},
			&cli.IntFlag{Name: "clients", Aliases: []string{"c"}, DefaultText: "1, or set by the scenario", Usage: "open `N` connections, each with its own session"},
			&cli.IntFlag{Name: "callers", DefaultText: "1, or set by the scenario", Usage: "run `N` concurrent callers per connection"},
			&cli.Float64Flag{Name: "rate", DefaultText: "as fast as possible", Usage: "start `NUMBER` operations per second without waiting for responses"},
			&cli.DurationFlag{Name: "duration", Aliases: []string{"d"}, DefaultText: "5s, or set by the scenario", Usage: "measure for `TIME`"},
			&cli.DurationFlag{Name: "warmup", Value: time.Second, Usage: "warm up for `TIME` before measuring"},
			&cli.IntFlag{Name: "rounds", Value: 1, Usage: "run `N` interleaved rounds and print medians and ranges"},
			&cli.IntFlag{Name: "size", Value: 100, Usage: "value size in `BYTES`"},
			&cli.IntFlag{Name: "keys", DefaultText: "1, or what the workload needs", Usage: "rotate through `N` nodes per client"},
			&cli.IntFlag{Name: "nodes", DefaultText: "1000, or set by the scenario", Usage: "create `N` nodes, or children of the listed node"},
			&cli.IntFlag{Name: "watches", DefaultText: "1000", Usage: "set `N` watches in total"},
			&cli.IntFlag{Name: "times", DefaultText: "set by the scenario", Usage: "repeat a scenario's measurement `N` times"},
			&cli.BoolFlag{Name: "curve", DisableDefaultText: true, Usage: "run each workload at increasing rates, up to its peak"},
			&cli.StringFlag{Name: "picture", Usage: "plot latency against load to an SVG `FILE`"},
			&cli.IntFlag{Name: "local", DefaultText: "none", Usage: "measure a temporary cluster of `N` servers on loopback"},
			&cli.StringFlag{Name: "binary", Value: "bin/coxswain", Usage: "server executable `FILE` for --local"},
			&cli.IntSliceFlag{Name: "pids", Usage: "report CPU time and memory of the local server processes `PID,…`"},
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "print one JSON object per measurement"},
			&cli.BoolFlag{Name: "progress", DisableDefaultText: true, Usage: "show progress on stderr, even if it is not a terminal"},
		},
		ExitErrHandler: func(*cli.Context, error) {},
		Action:         action,
	}
	app.OnUsageError = func(_ *cli.Context, err error, _ bool) error {
		if _, name, ok := strings.Cut(err.Error(), "not defined: -"); ok {
			return usageError{fmt.Errorf("unknown flag --%s: did you mean %s?", strings.TrimLeft(name, "-"), cli.SuggestFlag(app.Flags, strings.TrimLeft(name, "-"), false))}
		}
		return usageError{err}
	}
	return app
}

// describeWorkloads returns the list of workloads and capacities for the help.
func describeWorkloads() string {
	var b strings.Builder
	b.WriteString("Workloads (repeated calls):\n\n")
	for _, w := range load.Workloads() {
		fmt.Fprintf(&b, "  %-18s %s\n", w.Name, w.About)
	}
	b.WriteString("\nScenarios (scripted measurements):\n\n")
	for _, c := range load.Capacities() {
		about := c.About
		if c.OnCluster != nil {
			about += " (needs --local)"
		}
		fmt.Fprintf(&b, "  %-18s %s\n", c.Name, about)
	}
	fmt.Fprintf(&b, "\nBy default, --local runs %s with 1 and %d clients, then %s.\n\n",
		strings.Join(basicWorkloads, ", "), basicClients, strings.Join(basicCapacities, ", "))
	return b.String()
}

// nearest returns the most similar of names.
func nearest(name string, names []string) string {
	flags := make([]cli.Flag, len(names))
	for i, n := range names {
		flags[i] = &cli.BoolFlag{Name: n}
	}
	return strings.TrimLeft(cli.SuggestFlag(flags, name, true), "-")
}
