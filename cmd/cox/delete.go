package main

import "github.com/coxswain-io/coxswain/cmd/cox/internal/parse"

func deleteVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "delete", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1, Trailing: "version",
			Options: parse.Guards,
		},
		aliases: []string{"del", "rm"}, group: "Nodes",
		summary: "delete a node that has no children",
		details: `Use deleteall to delete a subtree.

  delete /app/config
  delete -v 3 /app/config`,
		run: runDelete,
	}
}

func runDelete(c *call) error {
	guard, err := c.Guard()
	if err != nil {
		return err
	}
	cl, err := c.client()
	if err != nil {
		return err
	}
	if err := cl.Delete(c.ctx, c.Args[0], guard...); err != nil {
		return err
	}
	return c.print(&deletedRecord{c.Args[0]})
}
