package command

import "github.com/coxswain-io/coxswain/cmd/cox/internal/render"

func closeVerb() *Verb {
	return &Verb{
		Name:      "close",
		InSession: true, Group: "Session",
		Summary: "close the current session",
		Details: `The session's ephemeral nodes are deleted before the command returns. Commands that need a session
fail until you run connect.

  close`,
		Run: runClose,
	}
}

type closedRecord struct {
	Closed bool `json:"closed"` // always true
}

func (*closedRecord) PrintText(*render.Output) {}

func runClose(c *Call) error {
	if err := c.shell.closeSession(); err != nil {
		return err
	}
	c.shell.closed = true
	return c.Print(&closedRecord{true})
}
