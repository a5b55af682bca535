package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

// A coldUpgrade stops all servers of a release at once, and starts today's on their data.
type coldUpgrade struct {
	servers  int
	snapshot bool // otherwise the log holds all data
	kill     bool // SIGKILL instead of SIGTERM; the third server then stays dead for a while
}

// TestDataOfReleasesOpens makes cold upgrades from every release while clients write. The cases
// cover every pair of conditions.
func TestDataOfReleasesOpens(t *testing.T) {
	program, current := buildProgram(t, everyServer, "load"), filepath.Join(today(t), "coxswain")
	for _, commit := range releases.All {
		for _, u := range []coldUpgrade{{1, false, true}, {1, true, false}, {3, false, false}, {3, true, true}} {
			name := fmt.Sprintf("%.8s/servers=%d,snapshot=%v,kill=%v", commit, u.servers, u.snapshot, u.kill)
			t.Run(name, func(t *testing.T) { u.run(t, commit, current, program) })
		}
	}
}

func (u coldUpgrade) run(t *testing.T, commit, current, program string) {
	old := releasedServer(t, commit)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cluster := start(ctx, t, old, u.servers)
	l := startLoad(ctx, t, program, cluster)
	l.do("fill")
	fillerBytes := 512 << 10 // a snapshot is due after 64 MiB of log
	if commit == releases.Level1 {
		fillerBytes = 0 // only after 20,000 entries
	}
	for u.snapshot && !haveSnapshots(t, cluster) {
		l.do("grow-log", fillerBytes)
	}
	before := l.do("nodes")
	l.do("start-writers")
	l.do("await-writes", 500)

	checkData := func(after string) {
		t.Helper()
		l.do("await-writes", 500)
		if now := l.do("nodes"); now != before {
			t.Errorf("after %s the nodes are\n%s\nand before they were\n%s", after, now, before)
		}
	}
	resume := func(level uint64, servers ...int) {
		t.Helper()
		for _, i := range servers {
			check(t, cluster.Run(i))
		}
		for _, i := range servers {
			check(t, cluster.WaitReady(ctx, i))
			status, err := cluster.Status(ctx, i)
			if check(t, err); status.Level != level {
				t.Fatalf("server %d is ready at level %d, want %d", i+1, status.Level, level)
			}
		}
	}
	all := []int{0, 1, 2}[:u.servers]
	endAll := func(next string) {
		t.Helper()
		end := cluster.Stop
		if u.kill {
			end = cluster.Kill
		}
		for _, i := range all {
			cluster.Use(i, next)
			check(t, end(i))
		}
	}

	endAll(current)
	if u.kill && u.servers == 3 {
		resume(floorLevel, 0, 1)
		checkData("the upgrade of two servers")
		resume(floorLevel, 2)
	} else {
		resume(floorLevel, all...)
	}
	checkData("the upgrade")
	if commit == releases.Latest {
		endAll(old)
		resume(floorLevel, all...)
		checkData("the rollback")
		endAll(current)
		resume(floorLevel, all...)
	}
	check(t, raise(ctx, cluster, current))
	checkData("the raise")
	endAll(current)
	resume(newestLevel, all...)
	checkData("the restart")
	writes := l.do("stop-writers")
	checkLevel(ctx, t, cluster, newestLevel)
	t.Logf("%d nodes as before at levels %d and %d, and none of %s writes lost", strings.Count(before, "\n"), floorLevel, newestLevel, writes)
}

// haveSnapshots reports whether each server has written a snapshot.
func haveSnapshots(t *testing.T, cluster *process.Cluster) bool {
	t.Helper()
	for i := range cluster.Len() {
		found := false
		err := filepath.WalkDir(cluster.DataDir(i), func(path string, _ fs.DirEntry, err error) error {
			found = found || err == nil && strings.HasSuffix(path, ".gbsnap") && !strings.Contains(path, ".generating")
			if errors.Is(err, fs.ErrNotExist) { // a file was removed meanwhile
				return nil
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		if !found {
			return false
		}
	}
	return true
}
