package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/frontend/exportline"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/znode"
)

func extractCommand() *cli.Command {
	return &cli.Command{
		Name: "extract", Usage: "export a subtree from a backup for cox import", ArgsUsage: "FILE PATH",
		Description: `To recover a subtree that was deleted by mistake:

   coxswain backup extract app.backup /app | cox import -

The export includes versions and sequence counters. If the subtree has
sequential nodes, choose a --sequence-gap, which may be 0.`,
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
				if err := requireSequenceGap(c, "the backup", func() string { return st.FindSequential(path) }); err != nil {
					return err
				}
				gap, err := sequenceGap(c)
				if err != nil {
					return err
				}
				st.SkipCounters(path, gap)
				ephemerals, err := writeExport(os.Stdout, st, path, gap)
				if gap > 0 {
					fmt.Fprintf(os.Stderr, "coxswain: versions and sequence counters above 0 skip %d values\n", gap)
				}
				if ephemerals > 0 {
					fmt.Fprintf(os.Stderr, "coxswain: ephemeral nodes skipped: %d\n", ephemerals)
				}
				if path == "/" && st.Tree().Get(access.ReservedRoot) != nil {
					fmt.Fprintf(os.Stderr, "coxswain: users and roles skipped; extract %s, or use backup diff\n", access.Root)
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
func writeExport(w io.Writer, st *state.State, root string, gap int64) (ephemerals int, err error) {
	tree, out := st.Tree(), bufio.NewWriter(w)
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false)
	write := func(line any) {
		if err == nil {
			err = lines.Encode(line)
		}
	}
	write(exportline.NewHeader(root, 0).WithLogins(st.Access().Mode(), root))
	for n := range st.Namespaces("") {
		if nodepath.Overlap(access.NamespacePath(n.Name), root) {
			write(exportline.NamespaceRecord(n, root))
		}
	}
	tree.WalkFrom(root, root, func(node *znode.Node) bool {
		path, stat := node.Path(), node.Stat()
		n := exportline.Node{
			Path: nodepath.Relative(path, root), Data: node.Data(), Null: node.Null(), Kind: stat.Kind, TTLMS: stat.TTLMS, ACL: node.ACL(),
			Counters: usedCounters(node, gap), Key: exportline.KeyOf(path, stat), DueMS: exportline.DueOf(path, stat),
		}
		if origin := node.Origin(); origin.Czxid != 0 { // the backup is a standby's
			n.Key.Created, n.Key.Modified = origin.Czxid, origin.Mzxid
		}
		if lease := tree.Get(keyspace.LeaseOf(path, node.Lease())); lease != nil && lease.Kind() == znode.TTL {
			n.Key.LeaseMS = max(st.LeaseLeftMS(lease), 1)
		} else {
			n.Key.Lease = 0
		}
		switch {
		case root == "/" && access.Reserved(path): // users and roles are exported only when named
		case !n.Omitted(path):
			write(exportline.NewLine(&n))
		case stat.Kind == znode.Ephemeral:
			ephemerals++
		}
		return err == nil
	})
	quotas := tree.AllQuotas()
	slices.SortFunc(quotas, func(a, b znode.QuotaUse) int { return nodepath.Compare(a.Path, b.Path) })
	for _, q := range quotas {
		if nodepath.Within(q.Path, root) {
			write(exportline.QuotaRecord(q.Quota, root))
		}
	}
	write(exportline.EndRecord(st.Zxid()))
	return ephemerals, cmp.Or(err, out.Flush())
}
