package exportcmd

import (
	"iter"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

func DiffVerb() *command.Verb {
	return &command.Verb{
		Name: "diff", Args: "FROM [TO]", ArgsMin: 1, ArgsMax: 2,
		Options:           []parse.Option{parse.Setting("", "as-of", "ZXID", "read FROM as of this transaction; TO defaults to its current state")},
		TimeoutPerRequest: true, Asks: true, Group: "Trees",
		Summary: "compare two subtrees or export files",
		Details: `An argument that starts with a slash is a node. Any other is an export file, or - for standard
input. Differences are printed in export format, prefixed with - for FROM and + for TO. Data, kinds
and TTLs are compared; versions, timestamps and ephemeral nodes are ignored. Exits with status 1 if
there are differences and 2 on error.

  cox diff app.jsonl /app
  cox diff /app /app-before
  cox diff --as-of 0x1e /app     show changes since 0x1e`,
		Run: runDiff, ReadOnly: command.Always,
	}
}

func runDiff(c *command.Call) error {
	asOf, err := bulk.AsOf(c)
	switch {
	case err != nil:
		return err
	case asOf != nil && !strings.HasPrefix(c.Args[0], "/"):
		return c.Misuse("--as-of cannot be used with a file")
	case asOf != nil && len(c.Args) == 1:
		c.Args = append(c.Args, c.Args[0])
	case len(c.Args) == 1:
		return c.Misuse("diff: TO is missing")
	}
	var sides [2]iter.Seq2[export.Node, error]
	var unreadable [2][]string
	withLeased := true // false if a file's format has no leased keys
	for i, name := range c.Args {
		if strings.HasPrefix(name, "/") {
			if len(name) > 1 {
				name = strings.TrimSuffix(name, "/") // tab completion appends a slash
			}
			sides[i] = exportable(c, name, subtreeNodes(c, name, &unreadable[i], asOf...), &withLeased)
			asOf = nil // --as-of applies only to FROM
			continue
		}
		file, err := readExport(c, name, export.Options{SkipLeased: true, DropFields: true, CompareOnly: true})
		if err != nil {
			return err
		}
		defer file.Close()
		sides[i], withLeased = file.Nodes(), withLeased && file.Version > 1
	}
	// unknown is the most recent path that an export marks as unreadable.
	unknown := ""
	for p, err := range export.Compare(sides[0], sides[1]) {
		if err != nil {
			return err
		}
		if p.Unreadable() {
			unknown = p.Path()
			continue
		}
		if p.Same() || (p.Old == nil || p.New == nil) && unknown != "" && nodepath.Within(p.Path(), unknown) {
			continue
		}
		c.SetStatus(command.ExitFailed)
		if err := printDifference(c, p); err != nil {
			return err
		}
	}
	if all := slices.Concat(unreadable[:]...); len(all) > 0 {
		// A flush error is ignored because the command fails anyway.
		_ = c.Out.Flush()
		return notReadable(all, "everything else was compared")
	}
	return c.Out.Flush()
}

// exportable filters out the nodes that an export omits, and also leased keys unless *withLeased is
// set when the iteration runs.
func exportable(c *command.Call, root string, nodes iter.Seq2[export.Node, error], withLeased *bool) iter.Seq2[export.Node, error] {
	return func(yield func(export.Node, error) bool) {
		for n, err := range nodes {
			if !*withLeased {
				n.Key.Lease = 0
			}
			if !n.Omitted(c.Endpoint().WholePath(nodepath.Join(root, n.Path))) && !yield(n, err) {
				return
			}
		}
	}
}

// printDifference prints both versions of a node.
func printDifference(c *command.Call, p export.Pair) error {
	if c.Out.JSON {
		return c.Out.PrintJSON(p.Difference())
	}
	for sign, line := range p.Difference().Sides() {
		c.Out.PrintBytes([]byte(sign))
		if err := c.Out.PrintJSON(line); err != nil {
			return err
		}
	}
	return nil
}
