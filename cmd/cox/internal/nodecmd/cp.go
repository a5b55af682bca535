package nodecmd

import (
	"context"
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func CpVerb() *command.Verb {
	return &command.Verb{
		Name: "cp", Args: "FROM TO", ArgsMin: 2, ArgsMax: 2, Paths: 2,
		Options: parse.Guards,
		Group:   "Trees",
		Summary: "copy a subtree atomically",
		Details: `TO is the full destination path. It must not exist, but its parent must. Copied nodes start at
version 0. Ephemeral nodes cannot be copied. The -v and --if-… conditions apply to FROM. The subtree
must fit in one transaction.

  cp /app/config /app/config-before`,
		Run: func(c *command.Call) error { return runTransfer(c, "Copied", (*client.Client).CopyTree) },
	}
}

type TransferRecord struct {
	From  string           `json:"from"`  // the source path
	To    string           `json:"to"`    // the destination path
	Nodes int64            `json:"nodes"` // the number of nodes copied or moved
	Stat  *render.StatJSON `json:"stat"`  // the destination's metadata

	done string
}

func (r *TransferRecord) PrintText(o *render.Output) {
	o.Printf("%s %s to %s (%s)\n", r.done, r.From, r.To, render.Count(r.Nodes, "node"))
}

// runTransfer copies or moves a subtree.
func runTransfer(
	c *command.Call, done string,
	do func(_ *client.Client, _ context.Context, from, to string, _ ...client.WriteOption) (client.Stat, int64, error),
) error {
	guard, err := c.Guard()
	if err != nil {
		return err
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	from, to := c.Args[0], c.Args[1]
	stat, nodes, err := do(cl, c.Ctx, from, to, guard...)
	if refused, ok := errors.AsType[*client.Error](err); ok && errors.Is(err, client.ErrNoNode) && refused.Path != from {
		refused.Detail = "the parent of " + to + " is missing; create it with create -p"
	}
	if err != nil {
		return err
	}
	return c.Print(&TransferRecord{from, to, nodes, render.NewStatJSON(stat), done})
}
