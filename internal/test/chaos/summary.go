package chaos

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Summary is what a run has done and found.
type Summary struct {
	Seed       uint64
	Took       time.Duration
	Rounds     int
	Operations int
	Unknowns   int
	Events     int
	Undecided  int            // rounds whose check gave up
	Faults     map[string]int // by kind
	Mixed      map[string]int // completed operations of the mixed workload, and membership changes
	Recipes    map[string]int // situations of workload.Recipes
	LeftOut    []string       // kinds that could not be made, with the reason
	Violations []string

	// SilentNames counts, while name servers were silent, the requests that Python and TypeScript
	// lock holders completed and the queries from those languages' clients that were dropped.
	SilentNames map[string]int

	// SlowestWrite is the longest time from the end of all faults to the next write that succeeded, SlowestDigest that from
	// the end of a load until all servers had the same digest.
	SlowestWrite, SlowestDigest time.Duration

	Processes Processes
}

func newSummary(seed uint64) Summary {
	return Summary{Seed: seed, Faults: map[string]int{}, Mixed: map[string]int{}, Recipes: map[string]int{}}
}

func (s *Summary) writes(d time.Duration) { s.SlowestWrite = max(s.SlowestWrite, d) }
func (s *Summary) agrees(d time.Duration) { s.SlowestDigest = max(s.SlowestDigest, d) }

func (s Summary) String() string {
	text := fmt.Sprintf("seed %d: %d rounds in %v, %d operations, %d unknown, %d events of watches; faults: %s; %d violations, %d rounds undecided; "+
		"slowest write after a healing %d ms, slowest equal digests %d ms; %s",
		s.Seed, s.Rounds, s.Took.Round(time.Second), s.Operations, s.Unknowns, s.Events, counts(s.Faults), len(s.Violations), s.Undecided,
		s.SlowestWrite.Milliseconds(), s.SlowestDigest.Milliseconds(), s.Processes)
	if len(s.Mixed) > 0 {
		text += "; mixed: " + counts(s.Mixed)
	}
	if len(s.Recipes) > 0 {
		text += "; recipes: " + counts(s.Recipes)
	}
	if len(s.SilentNames) > 0 {
		text += "; with silent name servers: " + counts(s.SilentNames)
	}
	if len(s.LeftOut) > 0 {
		text += "; LEFT OUT: " + strings.Join(s.LeftOut, ", ")
	}
	for _, v := range s.Violations {
		text += "\nVIOLATION " + v
	}
	return text
}

func counts(byName map[string]int) string {
	var items []string
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		items = append(items, fmt.Sprintf("%s %d", name, byName[name]))
	}
	return strings.Join(items, ", ")
}
