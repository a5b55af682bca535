package main

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func closeVerb() *verb {
	return &verb{
		Syntax:    parse.Syntax{Name: "close"},
		inSession: true, group: "Session",
		summary: "close the current session",
		details: `The session's ephemeral nodes are deleted before the command returns. Commands that need a session
fail until you run connect.

  close`,
		run: runClose,
	}
}

type closedRecord struct {
	Closed bool `json:"closed"` // always true
}

func (*closedRecord) PrintText(*render.Output) {}

func runClose(c *call) error {
	if err := c.shell.closeSession(); err != nil {
		return err
	}
	c.shell.closed = true
	return c.print(&closedRecord{true})
}
