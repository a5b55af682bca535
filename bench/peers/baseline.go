package main

import (
	"fmt"
	"slices"
	"strings"
)

// baseline is the system of --baseline. It runs every row with the current clients, and is not a peer.
const baseline = "baseline"

// baselineRatios lists each figure divided by the baseline's in the same round, one median per line.
func baselineRatios(j *journal) string {
	var lines []string
	eachRow(j, func(row) bool { return true }, func(r row) {
		for _, goal := range r.bars {
			if ratio := goal.against(baseline).judge(j.all(r.name, goal.figure)).ratio; ratio != 0 {
				lines = append(lines, fmt.Sprintf("%s, %s: %s × baseline\n", r.name, goal.figure.name, number(ratio)))
			}
		}
	})
	return strings.Join(slices.Compact(lines), "")
}
