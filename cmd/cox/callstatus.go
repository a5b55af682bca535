package main

import (
	"fmt"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
)

// setStatus sets the exit status of a single command that returns no error, unless it has
// already set a higher one.
func (c *call) setStatus(status int) {
	c.shell.status, c.shell.programRan = max(c.shell.status, status), false
}

// setAsks overrides [verb.asks] for the rest of the command.
func (c *call) setAsks(asks bool) { c.shell.asks = asks }

// setHint sets the advice to print if the command fails.
func (c *call) setHint(text string) { c.shell.hint = text }

// hint returns the advice that [call.setHint] has set.
func (c *call) hint() string { return c.shell.hint }

// markIncomplete lets the command finish its output, and then exit with [exitNoAnswer]. In a script,
// which has no status per command, it finishes and then fails with cause.
func (c *call) markIncomplete(cause error) {
	if c.shell.mode == script {
		c.incomplete = cause
		return
	}
	c.out.Note("the result is incomplete: %v", cause)
	c.setStatus(exitNoAnswer)
}

// programExited handles the exit of the user's program. When cox runs a single command, it adopts
// the program's exit status. In the shell or a script, it returns an error if the program failed.
func (c *call) programExited(exit run.Exit) error {
	single := c.shell.mode == oneShot
	c.shell.programRan = single
	status, known := exit.Status()
	if exit.Err != nil && (!single || !known) {
		return fmt.Errorf("%s: %w", c.Program[0], exit.Err)
	}
	c.shell.status = status
	return nil
}
