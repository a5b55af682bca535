package main

import (
	"cmp"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
)

func connectVerb() *verb {
	return &verb{
		Syntax:    parse.Syntax{Name: "connect", Args: "[HOST:PORT,…]", ArgsMax: 1},
		inSession: true, group: "Session",
		summary: "close the session and open a new one",
		details: `The old session's ephemeral nodes and watches are removed.

  connect
  connect 10.0.0.1:7181,10.0.0.2:7181`,
		run: runConnect,
	}
}

func runConnect(c *call) error {
	servers, root := c.shell.servers, c.shell.root
	if len(c.Args) > 0 {
		var err error
		if servers, root, err = parse.Servers(c.Args[0]); err != nil {
			return c.Misuse("connect: %v", err)
		}
	}
	return c.reconnect(servers, cmp.Or(root, c.shell.namespace.Root()))
}

// reconnect closes the session and opens another one.
func (c *call) reconnect(servers []string, root string) error {
	// Open the new session even if closing the old one fails, since that one will expire.
	if err := c.shell.closeSession(); err != nil {
		c.out.Note("%v", err)
	}
	c.shell.servers, c.shell.root, c.shell.closed = servers, root, false
	if _, err := c.client(); err != nil {
		return err
	}
	return c.printSessionInfo()
}
