package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/frontend/exportline"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/znode"
)

func extractCommand() *cli.Command {
	return &cli.Command{
		Name: "extract", Usage: "export a subtree from a backup for cox import", ArgsUsage: "FILE PATH",
		Description: `To recover a subtree that was deleted by mistake:

   coxswain backup extract app.backup /app | cox import -

The export includes versions and sequence counters.`,
		Flags:        []cli.Flag{sequenceGapFlag()},
		OnUsageError: wrongUsage,
		Action: func(c *cli.Context) error {
			return withBackup(c, 2, func(in io.Reader) error {
				_, st, err := backup.ReadState(in)
				if err != nil {
					return err
				}
				path := c.Args().Get(1)
				if st.Tree().Get(path) == nil {
					return fmt.Errorf("the backup does not contain %s", nodepath.Printable(path))
				}
				gap, err := sequenceGap(c)
				if err != nil {
					return err
				}
				st.SkipCounters(path, gap)
				ephemerals, err := writeExport(os.Stdout, st.Tree(), path, gap)
				if gap > 0 {
					fmt.Fprintf(os.Stderr, "coxswain: versions and sequence counters above 0 skip %d values\n", gap)
				}
				if ephemerals > 0 {
					fmt.Fprintf(os.Stderr, "coxswain: ephemeral nodes skipped: %d\n", ephemerals)
				}
				if path == "/" && st.Tree().Get(access.ReservedRoot) != nil {
					fmt.Fprintf(os.Stderr, "coxswain: users, roles and quotas skipped; extract %s or %s, or use backup diff\n", access.Root, access.QuotaRoot)
				}
				return err
			})
		},
	}
}

// usedCounters returns n's version and sequence counters, to which gap has already been added. A
// counter that was 0 before that is returned as 0.
func usedCounters(n *znode.Node, gap int64) (c znode.Counters) {
	if n.Created() != gap {
		c.Sequence = n.Created()
	}
	if version := n.Stat().Version; version != gap {
		c.Version = version
	}
	return c
}

// writeExport writes a subtree in the format of cox export. It skips ephemeral nodes and returns
// their number. gap is passed to usedCounters.
func writeExport(w io.Writer, tree *znode.Tree, root string, gap int64) (ephemerals int, err error) {
	out := bufio.NewWriter(w)
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false)
	if err := lines.Encode(exportline.NewHeader(root, 0)); err != nil {
		return 0, err
	}
	var write func(path string, node *znode.Node) bool
	write = func(path string, node *znode.Node) bool {
		stat := node.Stat()
		if keyspace.Transient(path, stat.Kind) {
			ephemerals++
			return true
		}
		n := exportline.Node{Path: nodepath.Relative(path, root), Data: node.Data(), Null: node.Null(), Kind: stat.Kind, TTLMS: stat.TTLMS, ACL: node.ACL()}
		n.Counters = usedCounters(node, gap)
		if err = lines.Encode(exportline.NewLine(&n)); err != nil {
			return false
		}
		tree.Children(path, "", func(name string, child *znode.Node) bool {
			below := nodepath.Join(path, name)
			// Reserved nodes, such as users and roles, are exported only when named explicitly.
			return root == "/" && access.Reserved(below) || write(below, child)
		})
		return err == nil
	}
	write(root, tree.Get(root))
	if err != nil {
		return ephemerals, err
	}
	return ephemerals, out.Flush()
}
