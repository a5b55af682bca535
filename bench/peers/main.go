// Command coxpeers compares coxswain with ZooKeeper and etcd: it starts real clusters of all three on this machine, side by side, warms
// them, puts the same load on one after the other, round by round, and writes a report.
//
//	make bench-peers                       builds what it needs and runs it, from the root of the project
//	coxpeers --only set-1,get-64           measures some rows
//	coxpeers --baseline old/coxswain       also compares with another build
//	coxpeers --only crash --all-rounds     repeats a slow row too
//	coxpeers --continue                    goes on where an interrupted run has ended
//	coxpeers --render                      writes the report again and measures nothing
//	coxpeers grid                          compares the clients instead; make bench-grid builds what it needs
//
// It is a module of its own, so that the clients of ZooKeeper and etcd are no dependencies of coxswain; etcd's server is another,
// in etcd/. ZooKeeper is that of Debian's package. It runs on Linux.
//
// What is measured is kept line by line in a file of JSON. All servers end with this process, however that ends, and their data is
// removed unless it is killed. Exit status: 0 done, 1 failed or interrupted, 2 wrong usage.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"
)

type usageError struct{ error }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := newApp(func(c *cli.Context) error { return compare(ctx, c) }).RunContext(ctx, os.Args); err != nil {
		fmt.Fprintln(os.Stderr, "coxpeers:", err)
		var usage usageError
		if errors.As(err, &usage) {
			os.Exit(2)
		}
		os.Exit(1)
	}
}

func newApp(action cli.ActionFunc) *cli.App {
	return &cli.App{
		Name: "coxpeers", Usage: "compare coxswain with ZooKeeper and etcd", HideHelpCommand: true, UsageText: "coxpeers [options]\ncoxpeers grid [options]",
		Commands:    []*cli.Command{gridCommand()},
		Description: "Rows: " + rowNames() + ".",
		Flags: []cli.Flag{
			&cli.IntFlag{Name: "rounds", Value: 5, Usage: "number of interleaved rounds; slow rows use fewer"},
			&cli.DurationFlag{Name: "duration", Value: 3 * time.Second, Usage: "measurement time per workload"},
			&cli.DurationFlag{Name: "warmup", Value: 300 * time.Millisecond, Usage: "warm-up time per workload"},
			&cli.StringFlag{Name: "only", Usage: "measure only the rows `ROW,…`; a prefix selects all matching rows"},
			&cli.StringFlag{Name: "systems", Usage: "measure only the systems `NAME,…`: " + strings.Join(systemNames, ", ")},
			&cli.StringFlag{Name: "out", Value: "bench/RESULTS.md", Usage: "write the report to `FILE`"},
			&cli.StringFlag{Name: "json", Value: "bin/peers.jsonl", Usage: "append each result to `FILE`"},
			&cli.BoolFlag{Name: "continue", Usage: "skip the results that the --json file already has"},
			&cli.BoolFlag{Name: "render", Usage: "write the report from the --json file without measuring"},
			&cli.StringFlag{Name: "coxswain", Value: "bin/coxswain", Usage: "coxswain server executable `FILE`"},
			&cli.StringFlag{Name: baseline, Usage: "also measure the coxswain executable `FILE`, and print the ratios to it"},
			&cli.BoolFlag{Name: "all-rounds", Usage: "measure slow rows in every round too"},
			&cli.StringFlag{Name: "etcd", Value: "bin/peers-etcd", Usage: "etcd server executable `FILE`"},
			&cli.StringFlag{Name: bystanderFlag, Hidden: true},
		},
		ExitErrHandler: func(*cli.Context, error) {},
		OnUsageError:   func(_ *cli.Context, err error, _ bool) error { return usageError{err} },
		Action:         action,
	}
}

func compare(ctx context.Context, c *cli.Context) (err error) {
	if system := c.String(bystanderFlag); system != "" {
		return runBystander(ctx, system, c.Args().First())
	}
	all := systems(c.String("coxswain"), c.String("etcd"))
	rows, measured, err := plan(c, all)
	if err != nil {
		return usageError{err}
	}
	if c.Bool("render") {
		j, err := readJournal(c.String("json"))
		if err != nil {
			return err
		}
		return os.WriteFile(c.String("out"), []byte(report(j)), 0o644)
	}
	if binary := c.String(baseline); binary != "" {
		measured = append(measured, coxswainSystem(baseline, binary))
	}
	var missing []error
	for _, s := range measured {
		missing = append(missing, s.missing())
	}
	if err := errors.Join(missing...); err != nil {
		return err
	}
	now := setting{
		Date: time.Now().UTC().Format(time.DateOnly), Machine: machine(), Program: digest(c.String("coxswain")), Rounds: c.Int("rounds"),
		Duration: c.Duration("duration").String(), Warmup: c.Duration("warmup").String(),
	}
	for _, s := range all {
		now.Versions = append(now.Versions, s.versions())
	}
	now.Versions = append(now.Versions, strings.Replace(runtime.Version(), "go", "Go ", 1))
	j, err := openJournal(c.String("json"), c.Bool("continue"), now)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, j.close()) }()
	running := &comparison{
		systems: measured, groups: rows, rounds: c.Int("rounds"), duration: c.Duration("duration"), warmup: c.Duration("warmup"),
		allRounds: c.Bool("all-rounds"), journal: j, out: os.Stderr,
	}
	err = running.run(ctx)
	if errors.Is(err, context.Canceled) {
		err = errors.New("interrupted; resume with --continue")
	}
	fmt.Fprint(os.Stderr, missedGoals(j), baselineRatios(j))
	return errors.Join(err, os.WriteFile(c.String("out"), []byte(report(j)), 0o644))
}

// plan is what the command line asks to measure.
func plan(c *cli.Context, all []system) (rows []group, measured []system, err error) {
	if c.NArg() > 0 {
		return nil, nil, fmt.Errorf("unexpected argument %q", c.Args().First())
	}
	if c.Int("rounds") < 1 || c.Duration("duration") <= 0 || c.Duration("warmup") < 0 {
		return nil, nil, errors.New("rounds and duration must be positive")
	}
	if rows, err = chosen(words(c.String("only"))); err != nil {
		return nil, nil, err
	}
	names := words(c.String("systems"))
	for _, name := range names {
		if !slices.Contains(systemNames, name) {
			return nil, nil, fmt.Errorf("unknown system %s; choose from %s", name, strings.Join(systemNames, ", "))
		}
	}
	for _, s := range all {
		if len(names) == 0 || slices.Contains(names, s.name) {
			measured = append(measured, s)
		}
	}
	return rows, measured, nil
}

func words(list string) []string {
	return strings.FieldsFunc(list, func(c rune) bool { return c == ',' || c == ' ' })
}
