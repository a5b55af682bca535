package main

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/core/state"
)

func sequenceGapFlag() cli.Flag {
	return &cli.StringFlag{Name: "sequence-gap",
		Usage: "skip this `NUMBER` of versions and sequence numbers in each node, which lost writes may have issued"}
}

func sequenceGap(c *cli.Context) (int64, error) {
	if !c.IsSet("sequence-gap") {
		return 0, nil
	}
	gap, err := usertext.Int(c.String("sequence-gap"))
	if err != nil || gap < 0 || gap > state.SequenceGapMax {
		return 0, usageError{fmt.Errorf("--sequence-gap takes a number from 0 to %d, not %q", state.SequenceGapMax, c.String("sequence-gap"))}
	}
	return gap, nil
}

// skipCounters applies --sequence-gap to the subtree at root of a backup, and returns the gap.
func skipCounters(c *cli.Context, st *state.State, root string) (int64, error) {
	if err := requireSequenceGap(c, "the backup", func() string { return st.FindSequential(root) }); err != nil {
		return 0, err
	}
	gap, err := sequenceGap(c)
	st.SkipCounters(root, gap)
	return gap, err
}

// requireSequenceGap requires the flag if find returns a sequential node of source, because neither
// choice suits every program and a gap cannot be undone.
func requireSequenceGap(c *cli.Context, source string, find func() string) error {
	if c.IsSet("sequence-gap") {
		return nil
	}
	path := find()
	if path == "" {
		return nil
	}
	return fmt.Errorf("nothing was changed: %s has sequential nodes, such as %s, so the numbers of lost writes could be issued again. "+
		"Add --sequence-gap 1000000 to skip them, or --sequence-gap 0 if your programs store versions or need small numbers", source, nodepath.Printable(path))
}
