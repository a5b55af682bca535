package watchcmd

import (
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchset"
)

// Options of the commands that set persistent watches.
var (
	sinceOption  = parse.Setting("", "since", "ZXID", "replay changes made after this transaction")
	valuesOption = parse.Flag("", "values", "include the data after each change")
)

func AddWatchVerb() *command.Verb {
	return &command.Verb{
		Name: "addWatch", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
		Options: []parse.Option{
			parse.Choice("m", "mode", "MODE", "PERSISTENT watches the node, PERSISTENT_RECURSIVE (default) its subtree", watchModes...),
			sinceOption, valuesOption,
			bulk.SkipUnreadableOption,
		},
		InSession: true, Group: "Watches",
		Summary: "set a persistent watch",
		Details: `PERSISTENT fires when the node is created, set or deleted, and when a child is created or deleted
(ChildrenChanged). PERSISTENT_RECURSIVE fires when any node in the subtree is created, set or
deleted. The node need not exist.

The watch survives reconnects without missing changes. If the history it needs has been compacted,
it reports a Gap and you should reread the data. A new persistent watch replaces an existing one on
the same path. Outside the shell and scripts, use watch.

  addWatch /app
  addWatch -m PERSISTENT --values /app/config
  removewatches /app`,
		Run: runAddWatch,
	}
}

// watchModes are the values of addWatch -m, as in zkCli.
var watchModes = []string{"PERSISTENT", "PERSISTENT_RECURSIVE"}

type AddedWatchRecord struct {
	Path string `json:"path"` // the node's path
	Mode string `json:"mode"` // `PERSISTENT` or `PERSISTENT_RECURSIVE`
}

func (*AddedWatchRecord) PrintText(*render.Output) {} // zkCli prints nothing

func runAddWatch(c *command.Call) error {
	path, mode, kind := c.Args[0], watchModes[1], watchset.Recursive
	if c.Has("mode") {
		mode = strings.ToUpper(c.Values["mode"])
		if !slices.Contains(watchModes, mode) {
			return c.Misuse("-m must be PERSISTENT or PERSISTENT_RECURSIVE, not %q", c.Values["mode"])
		}
		if mode == watchModes[0] {
			kind = watchset.Persistent
		}
	}
	options, err := watchOptions(c, kind == watchset.Recursive, c.Has(valuesOption.Long))
	if err != nil {
		return err
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	noteBlindSpots(c, c.Ctx, cl, path, false)
	if err := c.Watches().AddPersistent(c.Ctx, watchset.Watch{Kind: kind, Path: path, Values: c.Has(valuesOption.Long), Out: c.Out}, !c.Has(sinceOption.Long), options); err != nil {
		return err
	}
	return c.Print(&AddedWatchRecord{path, mode})
}

// watchOptions returns the client options for a persistent watch, including --since if given.
func watchOptions(c *command.Call, recursive, data bool) ([]client.WatchOption, error) {
	var options []client.WatchOption
	if recursive {
		options = append(options, client.Recursive())
	}
	if data {
		options = append(options, client.WithNode())
	}
	if c.Has(bulk.SkipUnreadableOption.Long) {
		options = append(options, client.SkipUnreadable())
	}
	z, ok, err := c.Zxid(sinceOption.Long)
	if ok && err == nil {
		options = append(options, client.Since(z))
	}
	return options, err
}
