package nodecmd

import (
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// parentsOption is the -p option of commands that create a node only if it is absent.
var parentsOption = parse.Flag("p", "parents", "create missing parents in the same transaction")

func PutVerb() *command.Verb {
	return &command.Verb{
		Name: "put", Args: "PATH DATA", ArgsMin: 1, ArgsMax: 2, Paths: 1,
		Options: []parse.Option{parentsOption, parse.Stat, parse.DataFile},
		Group:   "Nodes",
		Summary: "create a node, or replace its data",
		Details: `Unlike set and create, put works whether or not the node exists. cox put PATH - reads the data from
standard input. If the data starts with -, quote it or put -- before it.

  put /app hello
  put -p /app/config/db "two words"
  cox put /app --data-file settings.yaml`,
		Run: runPut,
	}
}

// WrittenRecord is the output of put and touch.
type WrittenRecord struct {
	Path    string           `json:"path"`    // the node's path
	Created bool             `json:"created"` // false if the node existed
	Stat    *render.StatJSON `json:"stat"`    // the node's metadata

	stat *client.Stat // printed instead of the message; nil without -s
}

func (r *WrittenRecord) PrintText(o *render.Output) {
	switch {
	case r.stat != nil:
		o.PrintStat(*r.stat)
	case !o.Terminal:
		// Print nothing, because for scripts the exit status is enough.
	case r.Created:
		o.Printf("Created %s\n", r.Path)
	default:
		o.Printf("Set %s (version %d)\n", r.Path, r.Stat.Version)
	}
}

func runPut(c *command.Call) error {
	data, ok, err := c.Data(1)
	if err != nil {
		return err
	}
	if !ok {
		return c.Misuse("put: DATA is missing")
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	path := c.Args[0]
	// Try set and create in turn until one succeeds. A conditional transaction would have to
	// contain the data twice, once per branch, so large values would not fit.
	for {
		stat, err := cl.Set(c.Ctx, path, data)
		if err == nil {
			return printWritten(c, false, stat)
		}
		if !errors.Is(err, client.ErrNoNode) {
			return err
		}
		_, stat, err = cl.Create(c.Ctx, path, data, parents(c)...)
		if err == nil {
			return printWritten(c, true, stat)
		}
		if !errors.Is(err, client.ErrNodeExists) {
			return explainMissingParent(c, path, err)
		}
	}
}

// parents returns the create option for -p, if it is set.
func parents(c *command.Call) (options []client.CreateOption) {
	if c.Has(parentsOption.Long) {
		options = append(options, client.Parents())
	}
	return options
}

func printWritten(c *command.Call, created bool, stat client.Stat) error {
	r := &WrittenRecord{Path: c.Args[0], Created: created, Stat: render.NewStatJSON(stat)}
	if c.Has(parse.Stat.Long) {
		r.stat = &stat
	}
	return c.Print(r)
}
