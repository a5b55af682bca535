package main

import (
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
)

func touchVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "touch", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: []parse.Option{parentsOption, parse.Stat},
		},
		group:   "Nodes",
		summary: "update a node's mtime, or create an empty node",
		details: `Rewrites the existing data, which increments the version, fires watches and restarts any TTL.

  create -t 10m /app/cache
  touch /app/cache           another ten minutes`,
		run: runTouch,
	}
}

// runTouch rewrites the data that it has read, and retries if another session changes, creates or
// deletes the node in between.
func runTouch(c *call) error {
	cl, err := c.client()
	if err != nil {
		return err
	}
	path := c.Args[0]
	for {
		node, err := cl.Get(c.ctx, path)
		if errors.Is(err, client.ErrNoNode) {
			_, stat, err := cl.Create(c.ctx, path, nil, c.parents()...)
			if errors.Is(err, client.ErrNodeExists) {
				continue
			}
			if err != nil {
				return c.explainMissingParent(path, err)
			}
			return c.printWritten(true, stat)
		}
		if err != nil {
			return err
		}
		stat, err := cl.Set(c.ctx, path, node.Data, client.IfMzxid(node.Stat.Mzxid))
		if errors.Is(err, client.ErrMismatch) || errors.Is(err, client.ErrNoNode) {
			continue
		}
		if err != nil {
			return err
		}
		return c.printWritten(false, stat)
	}
}
