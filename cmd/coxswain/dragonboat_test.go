package main

import (
	"runtime"
	"testing"

	"github.com/coxswain-io/coxswain/server/servertest"
)

// If this fails after an update of Dragonboat, it may have renamed the variables in dragonboat.go.
// It measures the whole process, so it must not run in parallel.
func TestACommitAllocatesLittle(t *testing.T) {
	c := servertest.Start(t, 1).Client(t)
	commit := func() {
		if _, err := c.Set(t.Context(), "/", nil); err != nil {
			t.Fatal(err)
		}
	}
	commit()
	const commits, each = 200, 30 << 10
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range commits {
		commit()
	}
	runtime.ReadMemStats(&after)
	if used := (after.TotalAlloc - before.TotalAlloc) / commits; used > each {
		t.Errorf("a commit allocates %d bytes, want at most %d", used, each)
	}
}
