package main

import (
	"fmt"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func removewatchesVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "removewatches", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Options: []parse.Option{
				parse.Flag("c", "children", "child watches, set by ls -w"),
				parse.Flag("d", "data", "data watches, set by get -w, stat -w and exists -w"),
				parse.Flag("a", "any", "all watches (default)"),
				parse.Flag("p", "persistent", "the watch set by addWatch -m PERSISTENT"),
				parse.Flag("r", "recursive", "the recursive watch set by addWatch"),
				parse.Flag("l", "local", "accepted for zkCli compatibility; watches can always be removed while disconnected"),
			},
		},
		inSession: true, group: "Watches",
		summary: "remove this shell's watches on a path",
		details: `Events already received are still printed. -c, -d, -p and -r can be combined.

  removewatches /app
  removewatches -c /app`,
		run: runRemovewatches,
	}
}

type removedWatchesRecord struct {
	Path    string `json:"path"`    // the node's path
	Removed int    `json:"removed"` // the number of watches removed
}

func (*removedWatchesRecord) PrintText(*render.Output) {}

func runRemovewatches(c *call) error {
	var kinds []watchKind
	for long, kind := range map[string]watchKind{
		"children": childWatch, "data": dataWatch, "persistent": persistentWatch, "recursive": recursiveWatch,
	} {
		if c.Has(long) {
			kinds = append(kinds, kind)
		}
	}
	if len(kinds) > 0 && c.Has("any") {
		return c.Misuse("-a already includes -c, -d, -p and -r")
	}
	r := &removedWatchesRecord{Path: c.Args[0], Removed: c.watches().remove(c.Args[0], kinds...)}
	if r.Removed == 0 {
		return fmt.Errorf("no watcher: this shell has no such watch on %s", r.Path)
	}
	return c.print(r)
}
