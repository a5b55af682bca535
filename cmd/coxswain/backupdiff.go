package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/frontend/exportline"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/znode"
)

// errDifferent causes exit status 1 without a message.
var errDifferent = errors.New("the backups differ")

func diffCommand() *cli.Command {
	return &cli.Command{
		Name: "diff", Usage: "compare two backups", ArgsUsage: "OLD NEW", Flags: []cli.Flag{jsonFlag()},
		Description: `Prints differences in cox diff format, prefixed with - for OLD and + for NEW.
Compares data, kinds, TTLs and ACLs, and ignores ephemeral nodes. Exits with
status 1 if the backups differ.`,
		OnUsageError: wrongUsage,
		Action: func(c *cli.Context) error {
			if c.NArg() != 2 {
				return usageError{errors.New("usage: coxswain backup diff OLD NEW [--json]")}
			}
			var sides [2]*backup.Reader
			for i, name := range c.Args().Slice() {
				file, err := openBackup(name)
				if err != nil {
					return err
				}
				defer file.Close()
				if sides[i], err = backup.NewReader(file); err != nil {
					return fmt.Errorf("%s: %w", name, err)
				}
			}
			if a, b := sides[0].Header.Cluster, sides[1].Header.Cluster; a != "" && b != "" && a != b {
				fmt.Fprintf(os.Stderr, "coxswain: these are backups of different clusters, %s and %s\n", a, b)
			}
			different, err := differences(exported(sides[0], c.Args().Get(0)), exported(sides[1], c.Args().Get(1)))
			if err != nil {
				return err
			}
			if err := printDifferences(os.Stdout, different, c.Bool("json")); err != nil {
				return err
			}
			if len(different) > 0 {
				return errDifferent
			}
			return nil
		},
	}
}

// exported yields a backup's non-ephemeral nodes in the order in which they are stored. It prefixes
// errors with the file name.
func exported(b *backup.Reader, name string) iter.Seq2[exportline.Node, error] {
	return func(yield func(exportline.Node, error) bool) {
		for node, err := range b.Nodes() {
			if err != nil {
				yield(exportline.Node{}, fmt.Errorf("%s: %w", name, err))
				return
			}
			if node.Kind == znode.Ephemeral {
				continue
			}
			if !yield(exportline.Node{Path: node.Path, Data: node.Data, Null: node.Null, Kind: node.Kind, TTLMS: node.TTLMS, ACL: node.ACL}, nil) {
				return
			}
		}
	}
}

// differences returns the nodes that differ, in path order. It keeps only those nodes in memory.
func differences(before, after iter.Seq2[exportline.Node, error]) ([]exportline.Difference, error) {
	type placed struct {
		path string
		exportline.Difference
	}
	var found []placed
	for p, err := range exportline.Compare(before, after, znode.CompareStored) {
		if err != nil {
			return nil, err
		}
		if p.Same() {
			continue
		}
		path := cmp.Or(p.Old, p.New).Path
		for _, side := range []*exportline.Node{p.Old, p.New} {
			if side != nil {
				side.Path = nodepath.Relative(path, "/")
			}
		}
		found = append(found, placed{path, p.Difference()})
	}
	slices.SortFunc(found, func(a, b placed) int { return nodepath.Compare(a.path, b.path) })
	sorted := make([]exportline.Difference, len(found))
	for i := range found {
		sorted[i] = found[i].Difference
	}
	return sorted, nil
}

func printDifferences(w io.Writer, all []exportline.Difference, asJSON bool) error {
	out := bufio.NewWriter(w)
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false)
	for _, d := range all {
		if asJSON {
			if err := lines.Encode(d); err != nil {
				return err
			}
			continue
		}
		for sign, line := range d.Sides() {
			_, _ = out.WriteString(sign) // Flush reports any write error
			if err := lines.Encode(line); err != nil {
				return err
			}
		}
	}
	return out.Flush()
}
