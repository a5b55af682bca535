package nodecmd

import (
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func SetVerb() *command.Verb {
	return &command.Verb{
		Name: "set", Args: "PATH DATA", ArgsMin: 1, ArgsMax: 2, Paths: 1, Trailing: "version",
		Options: slices.Concat([]parse.Option{parse.Stat}, parse.Guards, []parse.Option{parse.DataFile}),
		Group:   "Nodes",
		Summary: "replace a node's data",
		Details: `-v makes the write conditional on the node's version. --if-czxid guards against the node having been
deleted and recreated. cox set PATH - reads the data from standard input. If the data starts with -,
quote it or put -- before it.

  set /app hello
  set /app "two words" -v 3
  set /app -- -5
  cox set /app --data-file settings.yaml`,
		Run: runSet,
	}
}

type SetRecord struct {
	Path string           `json:"path"` // the node's path
	Stat *render.StatJSON `json:"stat"` // the node's metadata

	stat *client.Stat // printed instead of the message; nil without -s
}

func (r *SetRecord) PrintText(o *render.Output) {
	if r.stat != nil {
		o.PrintStat(*r.stat)
	} else if o.Terminal {
		// Print only on a terminal. For scripts, the exit status is enough.
		o.Printf("Set %s (version %d)\n", r.Path, r.Stat.Version)
	}
}

func runSet(c *command.Call) error {
	guard, err := c.Guard()
	if err != nil {
		return err
	}
	data, ok, err := c.Data(1)
	if err != nil {
		return err
	}
	if !ok {
		return c.Misuse("set: DATA is missing")
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	stat, err := cl.Set(c.Ctx, c.Args[0], data, guard...)
	if err != nil {
		return err
	}
	r := &SetRecord{Path: c.Args[0], Stat: render.NewStatJSON(stat)}
	if c.Has(parse.Stat.Long) {
		r.stat = &stat
	}
	return c.Print(r)
}
