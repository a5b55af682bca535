package nodecmd

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func DeleteVerb() *command.Verb {
	return &command.Verb{
		Name: "delete", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1, Trailing: "version",
		Options: parse.Guards,
		Aliases: []string{"del", "rm"}, Group: "Nodes",
		Summary: "delete a node that has no children",
		Details: `Use deleteall to delete a subtree.

  delete /app/config
  delete -v 3 /app/config`,
		Run: runDelete,
	}
}

func runDelete(c *command.Call) error {
	guard, err := c.Guard()
	if err != nil {
		return err
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	if err := cl.Delete(c.Ctx, c.Args[0], guard...); err != nil {
		return err
	}
	return c.Print(&render.DeletedRecord{Path: c.Args[0]})
}
