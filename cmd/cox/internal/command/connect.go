package command

import (
	"cmp"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
)

func connectVerb() *Verb {
	return &Verb{
		Name: "connect", Args: "[HOST:PORT,…]", ArgsMax: 1,
		InSession: true, Group: "Session",
		Summary: "close the session and open a new one",
		Details: `The old session's ephemeral nodes and watches are removed.

  connect
  connect 10.0.0.1:7181,10.0.0.2:7181`,
		Run: runConnect,
	}
}

func runConnect(c *Call) error {
	servers, root := c.shell.Servers, c.shell.Root
	if len(c.Args) > 0 {
		var err error
		if servers, root, err = parse.Servers(c.Args[0]); err != nil {
			return c.Misuse("connect: %v", err)
		}
	}
	return c.reconnect(servers, cmp.Or(root, c.shell.Namespace.Root()))
}

// reconnect closes the session and opens another one.
func (c *Call) reconnect(servers []string, root string) error {
	// Open the new session even if closing the old one fails, since that one will expire.
	if err := c.shell.closeSession(); err != nil {
		c.Out.Note("%v", err)
	}
	c.shell.Servers, c.shell.Root, c.shell.closed = servers, root, false
	if _, err := c.Client(); err != nil {
		return err
	}
	return c.printSessionInfo()
}
