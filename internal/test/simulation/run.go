package simulation

import (
	"fmt"
	"io"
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
	Operations int       // approximate number of client operations
	Watchful   bool      // most operations set watches
	Trace      io.Writer // if set, receives every event
	Verbose    io.Writer // if set, receives the faults and the log's messages
}

// Result is the outcome of a run.
type Result struct {
	Violations []string
	Counts     map[string]int // faults, milestones and checked operations
	Simulated  time.Duration
	Recovery   time.Duration // from the end of the faults until every member served
	Trace      string        // hash of all events; equal for equal seeds
}

// hung aborts a run that does not end, with a dump of the goroutines if it is verbose.
func (c *cluster) hung() {
	if c.verbose != nil {
		stacks := make([]byte, 64<<20)
		c.verbose.Write(stacks[:runtime.Stack(stacks, true)])
	}
	fmt.Printf("P12: the run has not ended after %v; earlier violations: %q\n", runMax, c.result.Violations)
	os.Exit(1)
}

// simulate calls run in a bubble with an empty cluster.
func simulate(t *testing.T, cfg Config, run func(*testing.T, *cluster)) *Result {
	cryptotest.SetGlobalRandom(t, cfg.Seed)
	result := &Result{Counts: map[string]int{}}
	defer quiesce()()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(cfg, result)
		defer time.AfterFunc(runMax, c.hung).Stop()
		defer c.close()
		run(t, c)
		result.Trace, result.Counts["events"] = c.trace.end()
	})
	return result
}
