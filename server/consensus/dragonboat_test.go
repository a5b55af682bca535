package consensus

import (
	"os"
	"runtime"
	"strings"
	"testing"
)

// A commit allocates little. If this fails after an update of Dragonboat, the names in dragonboat.go may be others now.
func TestACommitAllocatesLittle(t *testing.T) {
	n := newCluster(t, 1, nil)[0]
	submit(t, n, "first")
	const commits, each = 200, 30 << 10
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range commits {
		submit(t, n, "one")
	}
	runtime.ReadMemStats(&after)
	if used := (after.TotalAlloc - before.TotalAlloc) / commits; used > each {
		t.Errorf("a commit allocates %d bytes, want at most %d", used, each)
	}
}

func TestDragonboatVersionIsReviewed(t *testing.T) {
	const reviewed = "github.com/lni/dragonboat/v4 v4.0.0-20250723143628-076c7f6497dc"
	module, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(module), reviewed) {
		t.Errorf("go.mod no longer requires %s: follow doc.go, then update this test", reviewed)
	}
}
