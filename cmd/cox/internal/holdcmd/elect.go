package holdcmd

import (
	"context"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

func ElectVerb() *command.Verb {
	return &command.Verb{
		Name: "elect", Args: "NAME VALUE", ArgsMin: 2, ArgsMax: 2, Program: true,
		Options:           []parse.Option{WaitOption, leaseOption, conflictOption, compatibleOption, SessionOption},
		TimeoutPerRequest: true, Group: "Coordination",
		Summary: "run a program as the leader of an election",
		Details: `Candidates become leader in arrival order. Each leader gets a higher term number, which serves as
its fencing token. A relative NAME is resolved under /elections. See help lock for how PROGRAM is
run and terminated. COXSWAIN_TERM is set to the same value as COXSWAIN_FENCE.

  cox elect scheduler $(hostname):8080 -- ./scheduler
  observe scheduler          follow the leader
  why scheduler              list the candidates`,
		Run: runElect,
	}
}

func runElect(c *command.Call) error {
	path, err := c.PathOf(c.Args[0], layout.ElectionsRoot)
	if err != nil {
		return err
	}
	library, err := parseLibrary(c)
	if err != nil {
		return err
	}
	value := c.Args[1]
	campaign := func(ctx context.Context, cl *client.Client, _ bool) (*recipes.Hold, error) {
		l, err := recipes.NewElection(cl, path).CompatibleWith(library).Campaign(ctx, []byte(value))
		if err != nil {
			return nil, err
		}
		return l.Hold, nil
	}
	resume := func(ctx context.Context, cl *client.Client, node string) (*recipes.Hold, error) {
		l, err := recipes.NewElection(cl, path).CompatibleWith(library).Resume(ctx, node)
		if err != nil {
			return nil, err
		}
		return l.Hold, nil
	}
	return acquire(c, acquisition{done: "Elected", path: path, acquire: campaign, resume: resume, value: value, term: true})
}
