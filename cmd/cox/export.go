package main

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/znode"
)

func exportVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "export", Args: "[PATH]", ArgsMax: 1, Paths: 1,
			Options: slices.Concat([]parse.Option{
				parse.Flag("", "zxids", "include zxids, so that import does not overwrite later changes"),
				parse.Flag("", "counters", "include versions and sequence counters, so that a copy never repeats them"),
				parse.Flag("", "skip-unreadable", "omit unreadable nodes; import leaves them untouched"),
				parse.AsOf,
			}, parse.Freshness),
		},
		timeoutPerRequest: true, group: "Trees",
		summary: "export a subtree as JSON lines",
		details: `Prints one JSON object per node, with its path relative to PATH and its data as text or base64. The
export is a consistent snapshot sorted by path, so two exports can be compared with diff. PATH
defaults to the root. Without --skip-unreadable, an unreadable node fails the export and import
rejects the partial file.

Data, kinds, TTLs and ACLs are preserved. Ephemeral nodes are omitted. Without --counters, import
resets versions, and continues each sequence after the highest name in the file; queues always keep
their counters. Use --counters for other sequences beyond 100 million.
To export users and roles, name /coxswain/access explicitly. The
last example reverts every change after transaction 0x1e.

  cox export /app > app.jsonl
  cox export /app | cox -s other:7181 import --to /copy -
  cox export --as-of 0x1e /app | cox import --replace --delete --delete-acls -`,
		run: runExport,
	}
}

func runExport(c *call) error {
	root := cmp.Or(c.Arg(0), "/")
	options, err := c.asOf()
	if err != nil {
		return err
	}
	var zxid client.Zxid
	var unreadable []string
	begun, ephemerals := false, int64(0)
	for n, err := range c.nodes(root, &unreadable, append(options, client.WithZxid(&zxid))...) {
		if err != nil {
			if begun {
				// Mark the partial output as incomplete, so that a reader cannot mistake it for a
				// full export.
				_ = c.out.PrintJSON(export.Incomplete{Reason: err.Error()})
				_ = c.out.Flush() // a flush error is ignored in favor of err
			}
			return err
		}
		if !c.Has("zxids") {
			zxid, n.Mzxid = 0, 0
		}
		if !c.Has("counters") {
			n.Counters.Version = 0
			if n.Kind != znode.Container || !layout.MayHoldItems(nodepath.Join(root, n.Path)) {
				n.Counters.Sequence = 0
			}
		}
		if !begun {
			begun = true
			if err := c.out.PrintJSON(export.NewHeader(root, zxid)); err != nil {
				return err
			}
		}
		if keyspace.Transient(nodepath.Join(root, n.Path), n.Kind) {
			ephemerals++
			continue
		}
		if err := c.out.PrintJSON(export.NewLine(&n)); err != nil {
			return err
		}
	}
	if len(unreadable) > 0 && !c.Has("skip-unreadable") {
		err := notReadable(unreadable, "--skip-unreadable exports the others")
		_ = c.out.PrintJSON(export.Incomplete{Reason: err.Error()})
		_ = c.out.Flush() // a flush error is ignored in favor of err
		return err
	}
	for _, path := range unreadable {
		if err := c.out.PrintJSON(export.Line{Path: nodepath.Relative(path, root), Unreadable: true}); err != nil {
			return err
		}
	}
	if len(unreadable) > 0 {
		c.out.Note("%s skipped for lack of read permission: %s", render.Count(int64(len(unreadable)), "node"), some(unreadable))
	}
	if ephemerals > 0 {
		c.out.Note("%s skipped: ephemeral nodes are not exported", render.Count(ephemerals, "ephemeral node"))
	}
	return c.out.Flush()
}

// notReadable returns the error for a command that needs a whole subtree when the user lacks
// permission to read the given paths. advice is appended to the message.
func notReadable(paths []string, advice string) error {
	detail := "this needs permission to read it"
	if more := paths[1:]; len(more) > 0 {
		detail += " and " + render.Count(int64(len(more)), "more node") + ": " + some(more)
	}
	return &client.Error{Code: client.ErrNoAuth.(client.Code), Path: paths[0], Detail: detail + "; " + advice}
}

// some lists the first five paths, followed by the number of remaining ones.
func some(paths []string) string {
	const shown = 5
	if len(paths) <= shown {
		return strings.Join(paths, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(paths[:shown], ", "), len(paths)-shown)
}

// errStopped is returned by a visit function to end a subtree walk early.
var errStopped = errors.New("stopped")

// nodes iterates over a consistent snapshot of the subtree at root, in path order. It omits the
// service's reserved nodes unless root is one of them. After the last node, *unreadable lists the
// paths that the user may not read.
func (c *call) nodes(root string, unreadable *[]string, with ...client.ReadOption) iter.Seq2[export.Node, error] {
	return func(yield func(export.Node, error) bool) {
		paths, err := c.readableSubtree(root, func(e client.Entry) error {
			n := export.Node{
				Path: nodepath.Relative(e.Path, root),
				Data: e.Data, Null: e.Null, Kind: e.Stat.Kind, TTLMS: e.Stat.TTLMS, Mzxid: e.Stat.Mzxid, ACL: e.ACL,
				Counters: countersOf(e.Stat),
			}
			if !yield(n, nil) {
				return errStopped
			}
			return nil
		}, append(with, client.WithData(), client.WithACLs())...)
		*unreadable = paths
		if err != nil && !errors.Is(err, errStopped) {
			yield(export.Node{}, err)
		}
	}
}
