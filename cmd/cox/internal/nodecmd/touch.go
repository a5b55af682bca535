package nodecmd

import (
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
)

func TouchVerb() *command.Verb {
	return &command.Verb{
		Name: "touch", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
		Options: []parse.Option{parentsOption, parse.Stat},
		Group:   "Nodes",
		Summary: "update a node's mtime, or create an empty node",
		Details: `Rewrites the existing data, which increments the version, fires watches and restarts any TTL.

  create -t 10m /app/cache
  touch /app/cache           another ten minutes`,
		Run: runTouch,
	}
}

// runTouch rewrites the data that it has read, and retries if another session changes, creates or
// deletes the node in between.
func runTouch(c *command.Call) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	path := c.Args[0]
	for {
		node, err := cl.Get(c.Ctx, path)
		if errors.Is(err, client.ErrNoNode) {
			_, stat, err := cl.Create(c.Ctx, path, nil, parents(c)...)
			if errors.Is(err, client.ErrNodeExists) {
				continue
			}
			if err != nil {
				return explainMissingParent(c, path, err)
			}
			return printWritten(c, true, stat)
		}
		if err != nil {
			return err
		}
		stat, err := cl.Set(c.Ctx, path, node.Data, client.IfMzxid(node.Stat.Mzxid))
		if errors.Is(err, client.ErrMismatch) || errors.Is(err, client.ErrNoNode) {
			continue
		}
		if err != nil {
			return err
		}
		return printWritten(c, false, stat)
	}
}
