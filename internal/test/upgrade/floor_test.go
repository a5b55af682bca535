package upgrade_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

// belowFloor is the release whose newest level is just below floorLevel.
const belowFloor = releases.V010

// afterBuild builds a release, which can take minutes, and only then starts a test's timeout.
func afterBuild(t *testing.T, commit string, timeout time.Duration) (context.Context, context.CancelFunc) {
	releasedServer(t, commit)
	return context.WithTimeout(t.Context(), timeout)
}

// TestRollingUpgradeBelowFloorStops upgrades one server of a cluster that runs the latest release at
// its lower level. It must exit while the others serve, and its remedy must work.
func TestRollingUpgradeBelowFloorStops(t *testing.T) {
	old, programs := releasedServer(t, releases.Latest), today(t)
	current, cox := filepath.Join(programs, "coxswain"), filepath.Join(programs, "cox")
	program := buildProgram(t, releases.Latest, "load")
	for _, held := range []bool{true, false} {
		t.Run(fmt.Sprint("held=", held), func(t *testing.T) {
			ctx, cancel := afterBuild(t, belowFloor, 3*time.Minute)
			defer cancel()
			cluster := startAtLevel(ctx, t, belowFloor, 3, floorLevel-1)
			replaceEach(ctx, t, cluster, old)
			cause := "at feature level 15"
			if held {
				cause = "is on hold"
				run(t, "", old, "members", "level", "hold", "--data-dir", cluster.DataDir(0))
			}
			users := connectUsers(ctx, t, cluster, 8, program)
			var message string
			users.during("server 1 becomes this source", func() {
				check(t, cluster.Stop(0))
				message = wantExit(ctx, t, cluster, 0, current, cause)
			})
			checkLevel(ctx, t, cluster, floorLevel-1)
			t.Logf("the other servers are still at level %d", floorLevel-1)

			users.during("the remedy", func() {
				remedy := regexp.MustCompile(`with release 0\.11\.0, run \\?"coxswain ([^"\\]+)\\?", and then upgrade again`).FindStringSubmatch(message)
				if remedy == nil {
					t.Fatal("the message has no remedy")
				}
				cluster.Use(0, old)
				check(t, errors.Join(cluster.Run(0), cluster.WaitReady(ctx, 0)))
				run(t, "", old, strings.Fields(remedy[1])...)
				replaceEach(ctx, t, cluster, current)
			})
			checkLevel(ctx, t, cluster, floorLevel)
			awaitStatus(ctx, t, cox, cluster, fmt.Sprint("the feature level rises to ", newestLevel)) // the hold has ended
			users.close()
		})
	}
}

// TestColdUpgradeKeepsHoldBelowFloor finds no running peer, so only the stored hold can stop it.
func TestColdUpgradeKeepsHoldBelowFloor(t *testing.T) {
	old, current := releasedServer(t, releases.Latest), filepath.Join(today(t), "coxswain")
	ctx, cancel := afterBuild(t, belowFloor, 2*time.Minute)
	defer cancel()
	cluster := startAtLevel(ctx, t, belowFloor, 1, floorLevel-1)
	replaceEach(ctx, t, cluster, old)
	run(t, "", old, "members", "level", "hold", "--data-dir", cluster.DataDir(0))
	check(t, cluster.Stop(0))
	wantExit(ctx, t, cluster, 0, current, "is on hold")
	cluster.Use(0, releasedServer(t, belowFloor)) // the rollback for which the hold exists
	check(t, errors.Join(cluster.Run(0), cluster.WaitReady(ctx, 0)))
	checkLevel(ctx, t, cluster, floorLevel-1)
}

func TestRefusalOfOpenClusterAllowsRollback(t *testing.T) {
	exposed := filepath.Join(t.TempDir(), "coxswain")
	script := "#!/bin/sh\nexec '%s/coxswain' \"$@\" --allow-anonymous=false --http-addr 0.0.0.0:0\n"
	check(t, os.WriteFile(exposed, fmt.Appendf(nil, script, today(t)), 0o700))
	ctx, cancel := afterBuild(t, belowFloor, 2*time.Minute)
	defer cancel()
	cluster := startAtLevel(ctx, t, belowFloor, 1, floorLevel-1)
	cluster.Use(0, exposed)
	check(t, errors.Join(cluster.Stop(0), cluster.Run(0)))
	status, err := cluster.Ended(ctx, 0)
	if log := cluster.LogTail(0); err != nil || status != 2 || !strings.Contains(log, "--allow-anonymous") {
		t.Fatalf("got exit status %d (%v), want 2 and a remedy in\n%s", status, err, log)
	}
	cluster.Use(0, releasedServer(t, belowFloor))
	check(t, errors.Join(cluster.Run(0), cluster.WaitReady(ctx, 0)))
	checkLevel(ctx, t, cluster, floorLevel-1)
}

// A rolling upgrade from an older release stops at the first server, and leaves its data alone.
func TestRollingUpgradeFromOlderReleaseStops(t *testing.T) {
	program, current := buildProgram(t, everyServer, "load"), filepath.Join(today(t), "coxswain")
	// The first release's servers do not tell their peers about themselves.
	for _, commit := range []string{releases.Level1, belowFloor} {
		t.Run(commit[:8], func(t *testing.T) {
			old := releasedServer(t, commit)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			cluster := start(ctx, t, old, 3)
			users := connectUsers(ctx, t, cluster, 8, program)
			users.during("server 1 becomes this source", func() {
				check(t, cluster.Stop(0))
				wantExit(ctx, t, cluster, 0, current, "upgrade every server to 0.11.0 one release at a time")
			})
			users.during("server 1 becomes the release again", func() {
				cluster.Use(0, old)
				check(t, errors.Join(cluster.Run(0), cluster.WaitReady(ctx, 0)))
			})
			_, err := cluster.Agreed(ctx)
			check(t, err)
			users.close()
		})
	}
}

func TestMirrorRefusesClusterBelowFloor(t *testing.T) {
	programs := today(t)
	cox := filepath.Join(programs, "cox")
	ctx, cancel := afterBuild(t, belowFloor, 2*time.Minute)
	defer cancel()
	below, current := startAtLevel(ctx, t, belowFloor, 1, floorLevel-1), start(ctx, t, filepath.Join(programs, "coxswain"), 1)
	replaceEach(ctx, t, below, releasedServer(t, releases.Latest))
	for path, clusters := range map[string][2]*process.Cluster{"/from-below": {below, current}, "/to-below": {current, below}} {
		source, standby := clusters[0], clusters[1]
		check(t, coxCommand(ctx, cox, source, "create", path).Run())
		out, err := coxCommand(ctx, cox, standby, "mirror", "run", path, "--from", source.Addrs()[0]).CombinedOutput()
		if want := below.Addrs()[0] + " has feature level 15"; err == nil || ctx.Err() != nil || !strings.Contains(string(out), want) {
			t.Errorf("mirroring %s: got %v, want %q in: %s", path, err, want, out)
		}
		if coxCommand(ctx, cox, standby, "get", path).Run() == nil {
			t.Errorf("%s was copied", path)
		}
	}
}

// wantExit starts the stopped server i with another executable, which must exit without changing the
// data directory. It returns the last line of the log, which must contain words.
func wantExit(ctx context.Context, t *testing.T, cluster *process.Cluster, i int, coxswain, words string) string {
	t.Helper()
	before := checksums(t, cluster.DataDir(i))
	cluster.Use(i, coxswain)
	check(t, cluster.Run(i))
	status, err := cluster.Ended(ctx, i)
	log := cluster.LogTail(i)
	last := log[strings.LastIndex(log, "\n")+1:]
	if err != nil || status != 1 || !strings.Contains(last, words) {
		t.Fatalf("got exit status %d (%v), want 1 and %q in\n%s", status, err, words, log)
	}
	t.Log(last)
	if after := checksums(t, cluster.DataDir(i)); !maps.Equal(before, after) {
		t.Errorf("the data directory has changed from\n%v\nto\n%v", before, after)
	}
	return last
}

// checksums returns a hash of each regular file below dir, by path.
func checksums(t *testing.T, dir string) map[string]string {
	t.Helper()
	sums := map[string]string{}
	check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		sums[path[len(dir):]] = fmt.Sprintf("%.8x", sha256.Sum256(content))
		return err
	}))
	return sums
}
