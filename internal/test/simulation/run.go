package simulation

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"
)

// Config configures a run.
type Config struct {
	Seed       uint64
	Operations int           // approximate number of client operations
	Watchful   bool          // most operations set watches
	Extra      time.Duration // added to the time after which the run counts as hung
	Trace      io.Writer     // if set, receives every event
	Verbose    io.Writer     // if set, receives the faults and the log's messages
}

// Result is the outcome of a run.
type Result struct {
	Violations []string
	Counts     map[string]int // faults, milestones and checked operations
	Simulated  time.Duration
	Recovery   time.Duration // from the end of the faults until every member served
	CPU        time.Duration `json:"-"` // set by the parent process
	Trace      string        // hash of all events; equal for equal seeds
}

// hung aborts a run that does not end, with a dump of the goroutines if it is verbose.
func (w *world) hung() {
	if w.verbose != nil {
		stacks := make([]byte, 64<<20)
		w.verbose.Write(stacks[:runtime.Stack(stacks, true)])
	}
	fmt.Printf("P12: the run has not ended after %v; earlier violations: %q\n", time.Since(w.trace.start), w.result.Violations)
	os.Exit(1)
}

// simulate calls run in a bubble with an empty cluster.
func simulate(t *testing.T, cfg Config, run func(*testing.T, *cluster)) (result *Result) {
	cryptotest.SetGlobalRandom(t, cfg.Seed)
	slog.SetDefault(slog.New(slog.DiscardHandler)) // clients warn of servers that are down
	result = &Result{Counts: map[string]int{}}
	defer quiesce()()
	defer func() {
		if len(result.Violations) > 0 {
			_ = recover() // a failed run may leave goroutines, whose report would hide the cause
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(cfg, result)
		defer time.AfterFunc(runMax+cfg.Extra, w.hung).Stop()
		run(t, w.newCluster(""))
		result.Trace, result.Counts["events"] = w.trace.end()
		w.close()
	})
	return result
}
