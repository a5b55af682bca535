package nodecmd

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/recipes"
)

func IncrVerb() *command.Verb {
	return &command.Verb{
		Name: "incr", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
		Options: []parse.Option{parse.By},
		Group:   "Nodes",
		Summary: "increment a counter and print the new value",
		Details: `Each increment is applied exactly once, even with concurrent writers. The value is stored as decimal
text. A missing node starts at 0 and is created along with its parents.

  incr /stats/orders
  incr /stats/orders --by -5`,
		Run: runIncr,
	}
}

type SumRecord struct {
	Path  string `json:"path"`  // the node's path
	Value int64  `json:"value"` // the new value
}

func (r *SumRecord) PrintText(o *render.Output) { o.Printf("%d\n", r.Value) }

func runIncr(c *command.Call) error {
	by, err := c.Increment()
	if err != nil {
		return err
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	sum, err := recipes.NewCounter(cl, c.Args[0]).Add(c.Ctx, by)
	if err != nil {
		return err
	}
	return c.Print(&SumRecord{c.Args[0], sum})
}
