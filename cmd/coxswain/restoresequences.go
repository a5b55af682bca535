package main

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/core/state"
)

// usualGap is the --sequence-gap that messages suggest.
const usualGap = 1_000_000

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

// askSequenceGap returns a [question] if the flag is missing and find returns a parent of sequential
// nodes in source, because neither choice suits every program and a gap cannot be undone.
func askSequenceGap(c *cli.Context, source string, suggested int64, find func() string) error {
	if c.IsSet("sequence-gap") {
		return nil
	}
	parent := find()
	if parent == "" {
		return nil
	}
	return &question{
		fmt.Sprintf("%s may have had sequential nodes, such as under %s, so the numbers of lost writes could be issued again. "+
			"Add --sequence-gap %d to skip them, or --sequence-gap 0 if your programs store versions or need small numbers", source, nodepath.Printable(parent), suggested),
		map[string]string{"sequence-gap": fmt.Sprint(suggested)},
	}
}

// requireSequenceGap is like askSequenceGap, for a command that asks nothing else.
func requireSequenceGap(c *cli.Context, source string, find func() string) error {
	if err := askSequenceGap(c, source, usualGap, find); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return nil
}
