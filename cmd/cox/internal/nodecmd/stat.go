package nodecmd

import (
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchset"
)

func StatVerb() *command.Verb {
	return &command.Verb{
		Name: "stat", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1, Trailing: "watch",
		Options: slices.Concat([]parse.Option{parse.Watch}, parse.Freshness),
		Group:   "Nodes",
		Summary: "print a node's versions, timestamps and size",
		Details: `Field names follow zkCli. cZxid, mZxid and pZxid are the transactions that created the node, last
set its data, and last created or deleted a child. ctime and mtime are the creation and modification
times. cversion, dataVersion and aclVersion count changes to the children, data and ACL. Container
and TTL nodes also show their kind. ttlLeft is the time until an unmodified TTL node expires, and
applies only while it has no children.

  stat /app`,
		Run: runStat,
	}
}

type FoundRecord struct {
	Path string           `json:"path"` // the node's path
	Stat *render.StatJSON `json:"stat"` // the node's metadata

	stat client.Stat
}

func (r *FoundRecord) PrintText(o *render.Output) { o.PrintStat(r.stat) }

func runStat(c *command.Call) error {
	var w *client.Watch
	cl, options, err := c.Read(&w)
	if err != nil {
		return err
	}
	stat, there, err := cl.Exists(c.Ctx, c.Args[0], options...)
	switch {
	case err != nil:
		return err
	case !there:
		c.Watches().Keep(w, watchset.Data, c.Args[0], c.Out) // keep the watch, which fires when the node is created
		return absent(c.Args[0])
	}
	err = c.Print(&FoundRecord{c.Args[0], render.NewStatJSON(stat), stat})
	c.Watches().Keep(w, watchset.Data, c.Args[0], c.Out)
	return err
}

// absent returns the ErrNoNode error for path.
func absent(path string) error {
	return &client.Error{Code: client.ErrNoNode.(client.Code), Path: path}
}
