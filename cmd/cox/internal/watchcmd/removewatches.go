package watchcmd

import (
	"fmt"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchset"
)

func RemovewatchesVerb() *command.Verb {
	return &command.Verb{
		Name: "removewatches", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1,
		Options: []parse.Option{
			parse.Flag("c", "children", "child watches, set by ls -w"),
			parse.Flag("d", "data", "data watches, set by get -w, stat -w and exists -w"),
			parse.Flag("a", "any", "all watches (default)"),
			parse.Flag("p", "persistent", "the watch set by addWatch -m PERSISTENT"),
			parse.Flag("r", "recursive", "the recursive watch set by addWatch"),
			parse.Flag("l", "local", "accepted for zkCli compatibility; watches can always be removed while disconnected"),
		},
		InSession: true, Group: "Watches",
		Summary: "remove this shell's watches on a path",
		Details: `Events already received are still printed. -c, -d, -p and -r can be combined.

  removewatches /app
  removewatches -c /app`,
		Run: runRemovewatches,
	}
}

type RemovedWatchesRecord struct {
	Path    string `json:"path"`    // the node's path
	Removed int    `json:"removed"` // the number of watches removed
}

func (*RemovedWatchesRecord) PrintText(*render.Output) {}

func runRemovewatches(c *command.Call) error {
	var kinds []watchset.Kind
	for long, kind := range map[string]watchset.Kind{
		"children": watchset.Children, "data": watchset.Data, "persistent": watchset.Persistent, "recursive": watchset.Recursive,
	} {
		if c.Has(long) {
			kinds = append(kinds, kind)
		}
	}
	if len(kinds) > 0 && c.Has("any") {
		return c.Misuse("-a already includes -c, -d, -p and -r")
	}
	r := &RemovedWatchesRecord{Path: c.Args[0], Removed: c.Watches().Remove(c.Args[0], kinds...)}
	if r.Removed == 0 {
		return fmt.Errorf("no watcher: this shell has no such watch on %s", r.Path)
	}
	return c.Print(r)
}
