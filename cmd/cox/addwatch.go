package main

import (
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// Options of the commands that set persistent watches.
var (
	sinceOption  = parse.Setting("", "since", "ZXID", "replay changes made after this transaction")
	valuesOption = parse.Flag("", "values", "include the data after each change")
)

func addWatchVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "addWatch", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: []parse.Option{
				parse.Choice("m", "mode", "MODE", "PERSISTENT watches the node, PERSISTENT_RECURSIVE (default) its subtree", watchModes...),
				sinceOption, valuesOption,
				skipUnreadableOption,
			},
		},
		inSession: true, group: "Watches",
		summary: "set a persistent watch",
		details: `PERSISTENT fires when the node is created, set or deleted, and when a child is created or deleted
(ChildrenChanged). PERSISTENT_RECURSIVE fires when any node in the subtree is created, set or
deleted. The node need not exist.

The watch survives reconnects without missing changes. If the history it needs has been compacted,
it reports a Gap and you should reread the data. A new persistent watch replaces an existing one on
the same path. Outside the shell and scripts, use watch.

  addWatch /app
  addWatch -m PERSISTENT --values /app/config
  removewatches /app`,
		run: runAddWatch,
	}
}

// watchModes are the values of addWatch -m, as in zkCli.
var watchModes = []string{"PERSISTENT", "PERSISTENT_RECURSIVE"}

type addedWatchRecord struct {
	Path string `json:"path"` // the node's path
	Mode string `json:"mode"` // `PERSISTENT` or `PERSISTENT_RECURSIVE`
}

func (*addedWatchRecord) PrintText(*render.Output) {} // zkCli prints nothing

func runAddWatch(c *call) error {
	path, mode, kind := c.Args[0], watchModes[1], recursiveWatch
	if c.Has("mode") {
		mode = strings.ToUpper(c.Values["mode"])
		if !slices.Contains(watchModes, mode) {
			return c.Misuse("-m must be PERSISTENT or PERSISTENT_RECURSIVE, not %q", c.Values["mode"])
		}
		if mode == watchModes[0] {
			kind = persistentWatch
		}
	}
	options, err := c.watchOptions(kind == recursiveWatch, c.Has(valuesOption.Long))
	if err != nil {
		return err
	}
	cl, err := c.client()
	if err != nil {
		return err
	}
	c.noteBlindSpots(c.ctx, cl, path, false)
	if err := c.watches().addPersistent(c.ctx, watch{kind: kind, path: path, values: c.Has(valuesOption.Long), out: c.out}, !c.Has(sinceOption.Long), options); err != nil {
		return err
	}
	return c.print(&addedWatchRecord{path, mode})
}

// watchOptions returns the client options for a persistent watch, including --since if given.
func (c *call) watchOptions(recursive, data bool) ([]client.WatchOption, error) {
	var options []client.WatchOption
	if recursive {
		options = append(options, client.Recursive())
	}
	if data {
		options = append(options, client.WithNode())
	}
	if c.Has(skipUnreadableOption.Long) {
		options = append(options, client.SkipUnreadable())
	}
	z, ok, err := c.Zxid(sinceOption.Long)
	if ok && err == nil {
		options = append(options, client.Since(z))
	}
	return options, err
}
