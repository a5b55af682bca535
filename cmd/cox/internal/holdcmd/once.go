package holdcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

const onceKeepDefault = 7 * 24 * time.Hour

func OnceVerb() *command.Verb {
	return &command.Verb{
		Name: "once", Args: "NAME KEY", ArgsMin: 2, ArgsMax: 2, Paths: 1, Program: true,
		Options: []parse.Option{
			parse.Setting("", "keep", "DURATION", "how long to remember a successful run (default 168h)"),
			WaitOption, SessionOption,
		},
		TimeoutPerRequest: true, Group: "Coordination",
		Summary: "run a program once per key, such as a date, across all hosts",
		Details: `The first caller runs PROGRAM while the others wait. If it exits with status 0, cox records KEY, and
all other callers exit with status 0 without running it. If it fails, cox is interrupted or its host
dies, the next caller runs it, so it must be safe to repeat after a partial run.
Different keys run independently.

A relative NAME is resolved under /once. KEY is any text, and counts as new once its record has
expired. To run a key again sooner, delete its record under NAME/results. PROGRAM runs under a lock;
see help lock for its environment, signals and exit status.

In a crontab, write each % as \%, because cron ends the command at a bare one:

  0 3 * * * cox once backup "$(date +\%F)" -- /usr/local/bin/backup

Elsewhere:

  cox once --keep 1000h invoices "$(date +%Y-%m)" -- ./invoices.sh
  why -r /once/backup        show the current run
  ls /once/backup/results    list the records`,
		Run: runOnce,
	}
}

func runOnce(c *command.Call) error {
	path, pathErr := c.PathOf(c.Args[0], layout.OnceRoot)
	keep, ok, keepErr := c.Duration("keep")
	if !ok {
		keep = onceKeepDefault
	}
	switch err := cmp.Or(pathErr, keepErr); {
	case err != nil:
		return err
	case c.Args[1] == "":
		// An empty KEY is probably an unset shell variable. Recording it would make all later calls
		// skip the program.
		return c.Misuse("once: KEY is empty")
	case c.Program == nil:
		return c.Misuse("once: -- PROGRAM is missing")
	}
	waiting, cancel, err := WaitContext(c)
	if err != nil {
		return err
	}
	defer cancel()
	cl, program, err := Holder(c, waiting)
	if err != nil {
		return err
	}
	return runProgramOnce(c, waiting, cl, program, path, keep)
}

func runProgramOnce(c *command.Call, waiting context.Context, cl *client.Client, program *run.Program, path string, keep time.Duration) error {
	// Use a separate context that follows waiting only until the program starts. After that,
	// neither --wait nor a signal may prevent recording that the program has finished.
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(waiting))
	defer cancel(nil)
	endWait := context.AfterFunc(waiting, func() { cancel(context.Cause(waiting)) })
	endReport := reportWait(c, cl, path)
	var exit run.Exit
	var exited bool
	step := func(_ context.Context, h *recipes.Hold) (record []byte, _ []client.Op, err error) {
		endReport()
		if !endWait() {
			return nil, nil, context.Cause(waiting)
		}
		c.Watches().Flush()
		exit, err = c.RunSession(cl).Hold(path, h).Run(c.Ctx, program, HoldVariables(h))
		if exit.Interrupted && exit.Err == nil {
			c.Out.Note("%s may not have finished, so the run is not recorded", c.Program[0])
			err = context.Canceled
		}
		exited = err == nil
		time.AfterFunc(c.Timeout, func() { cancel(context.DeadlineExceeded) })
		host, _ := os.Hostname() // the host name is only informational
		return fmt.Appendf(nil, "%s at %s", host, time.Now().UTC().Format(time.RFC3339)), nil, cmp.Or(err, exit.Err)
	}
	record, _, err := recipes.NewOnce(cl, path, keep).Do(ctx, c.Args[1], step)
	endReport()
	switch {
	case exited && exit.Err == nil && err != nil:
		c.Out.Note("%s succeeded, but may run again because recording it failed", c.Program[0])
	case exited:
		return c.ProgramExited(exit)
	case errors.Is(err, run.ErrWaitTimeout):
		return &run.WaitTimeoutError{Path: path, Reason: "no run is known to have finished", Exit: command.ExitFailed}
	case err == nil && c.Out.Interactive:
		// Print this only on a terminal, because cron would email any output.
		c.Out.Note("already done: %q", record)
	}
	return err
}
