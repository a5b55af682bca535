//go:build linux

package upgrade_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

// A missedDeadline is the failure of a step that lasted as long as the timeout of its calls. A busy
// machine can cause that in any version.
type missedDeadline struct{ error }

// excusable reports whether err consists only of missed deadlines. Any other failure counts even if it
// never recurs.
func excusable(err error) bool {
	switch err := err.(type) {
	case missedDeadline:
		return true
	case interface{ Unwrap() error }:
		return excusable(err.Unwrap())
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(err.Unwrap(), func(err error) bool { return !excusable(err) })
	}
	return false
}

func TestComparisonExcusesOnlyMissedDeadlines(t *testing.T) {
	// The output has the errors of the steps await, burst, check and close.
	tests := []struct {
		name    string
		output  string
		timeout time.Duration // every step lasts as long as a timeout of zero
		other   error         // found by another part of the run
		want    bool
	}{
		{name: "late burst", output: `[] ["timeout"] []`, want: true},
		{name: "rejected burst", output: `[] ["overloaded"] []`, timeout: time.Hour},
		{name: "lost event", output: `["1 of 2 deletions"]`},
		{name: "lost lock", output: `[] [] ["lost"]`},
		{name: "lock lost at close", output: `[] [] [] ["lost"]`},
		{name: "late burst and lost lock", output: `[] ["timeout"] ["lost"]`},
		{name: "late burst and eviction", output: `[] ["timeout"] []`, other: errors.New("evicted")},
		{name: "crash", output: `[]`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			a := &application{
				program: program{Timeout: test.timeout, Locks: true},
				site:    &site{ctx: t.Context()},
				process: exec.CommandContext(t.Context(), "sleep", "infinity"),
				input:   io.Discard,
				output:  json.NewDecoder(strings.NewReader(test.output)),
			}
			check(t, a.process.Start())
			defer a.kill()
			err := a.finish()
			if err == nil {
				t.Fatal("the application did not fail")
			}
			err = errors.Join(test.other, fmt.Errorf("go: %w", err))
			if got := excusable(err); got != test.want {
				t.Errorf("excusable(%q) = %v, want %v", err, got, test.want)
			}
		})
	}
}
