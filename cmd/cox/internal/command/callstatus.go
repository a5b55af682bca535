package command

import (
	"fmt"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
)

// SetStatus sets the exit status of a single command that returns no error, unless it has
// already set a higher one.
func (c *Call) SetStatus(status int) {
	c.shell.status, c.shell.programRan = max(c.shell.status, status), false
}

// SetAsks overrides [Verb.Asks] for the rest of the command.
func (c *Call) SetAsks(asks bool) { c.shell.asks = asks }

// SetHint sets the advice to print if the command fails.
func (c *Call) SetHint(text string) { c.shell.hint = text }

// Hint returns the advice that [Call.SetHint] has set.
func (c *Call) Hint() string { return c.shell.hint }

// MarkIncomplete lets the command finish its output, and then exit with [exitNoAnswer]. In a
// script, which has no status per command, it finishes and then fails with cause.
func (c *Call) MarkIncomplete(cause error) {
	if c.shell.mode == script {
		c.incomplete = cause
		return
	}
	c.Out.Note("the result is incomplete: %v", cause)
	c.SetStatus(exitNoAnswer)
}

// ProgramExited handles the exit of the user's program. When cox runs a single command, it adopts
// the program's exit status. In the shell or a script, it returns an error if the program failed.
func (c *Call) ProgramExited(exit run.Exit) error {
	single := c.shell.mode == oneShot
	c.shell.programRan = single
	status, known := exit.Status()
	if exit.Err != nil && (!single || !known) {
		return fmt.Errorf("%s: %w", c.Program[0], exit.Err)
	}
	c.shell.status = status
	return nil
}
