package nodecmd

import (
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchset"
)

func ExistsVerb() *command.Verb {
	return &command.Verb{
		Name: "exists", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
		Options: slices.Concat([]parse.Option{parse.Watch}, parse.Freshness),
		Asks:    true, Group: "Nodes",
		Summary: "test whether a node exists",
		Details: `Prints true or false. cox exists PATH exits with status 1 if the node does not exist and 2 on error,
for example when no server responds. A watch can be set on a missing node and fires when it is
created.

  exists /app
  cox exists /app || cox create /app
  cox create --if-absent /app    the same in one step`,
		Run: runExists,
	}
}

type ExistsRecord struct {
	Path   string           `json:"path"`           // the node's path
	Exists bool             `json:"exists"`         // true if the node exists
	Stat   *render.StatJSON `json:"stat,omitempty"` // the node's metadata, if it exists
}

func (r *ExistsRecord) PrintText(o *render.Output) { o.Printf("%v\n", r.Exists) }

func runExists(c *command.Call) error {
	var w *client.Watch
	cl, options, err := c.Read(&w)
	if err != nil {
		return err
	}
	stat, there, err := cl.Exists(c.Ctx, c.Args[0], options...)
	if err != nil {
		return err
	}
	r := &ExistsRecord{Path: c.Args[0], Exists: there}
	if there {
		r.Stat = render.NewStatJSON(stat)
	} else {
		c.SetStatus(command.ExitFailed)
	}
	err = c.Print(r)
	c.Watches().Keep(w, watchset.Data, c.Args[0], c.Out)
	return err
}
