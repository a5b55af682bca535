package upgrade_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

var clients = flag.Int("upgrade.clients", 64, "how many clients work during the upgrade")

// TestRollingUpgrade replaces the latest release's servers one at a time, and then rolls them back.
// No client gets an error or loses a lock.
func TestRollingUpgrade(t *testing.T) {
	old, current := releases.Binaries(t, releases.Latest), today(t)
	oldLoad, currentLoad := buildProgram(t, releases.Latest, "load"), buildProgram(t, thisSource, "load")
	for _, from := range []struct {
		name, founder string
		level         uint64
		loads         []string
	}{
		{"level 1", releases.Level1, 1, []string{oldLoad}}, // today's clients need the floor
		{"level 14", releases.V09, 14, []string{oldLoad}},
		{"latest level", releases.Latest, floorLevel, []string{oldLoad, currentLoad}},
	} {
		t.Run(from.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			cluster := startAtLevel(ctx, t, from.founder, 3, from.level)
			for i := 0; from.founder != releases.Latest && i < cluster.Len(); i++ {
				check(t, replace(ctx, cluster, i, filepath.Join(old, "coxswain")))
			}
			checkLevel(ctx, t, cluster, from.level)
			users := connectUsers(ctx, t, cluster, *clients/len(from.loads), from.loads...)
			replaceAll := func(release, programs string) {
				for _, step := range []struct {
					server int
					signal string
					end    func(int) error
				}{
					{0, "SIGTERM", cluster.Stop},
					{1, "SIGTERM", cluster.Stop},
					{1, "SIGKILL", cluster.Kill}, // the new one, half-way
					{2, "SIGKILL", cluster.Kill},
				} {
					users.during(fmt.Sprintf("server %d gets %s and becomes %s", step.server+1, step.signal, release), func() {
						cluster.Use(step.server, filepath.Join(programs, "coxswain"))
						check(t, errors.Join(step.end(step.server), cluster.Run(step.server), cluster.WaitReady(ctx, step.server)))
					})
					checkLevel(ctx, t, cluster, floorLevel)
				}
			}

			replaceAll("this source", current)
			cox := func(args ...string) string {
				return run(t, "", filepath.Join(old, "cox"), append([]string{"-s", strings.Join(cluster.Addrs(), ",")}, args...)...)
			}
			cox("create", "/by-old-cox", "hello")
			if got := cox("get", "/by-old-cox"); strings.TrimSpace(got) != "hello" {
				t.Errorf("the release's cox reads %q from today's servers", got)
			}
			replaceAll("the release", old)
			users.close()
		})
	}
}

// The level rises above the floor only after every server was upgraded. Clients notice nothing, and
// the release then rejects the data.
func TestRollingUpgradeThenRaise(t *testing.T) {
	old, current := releasedServer(t, releases.Latest), filepath.Join(today(t), "coxswain")
	program := buildProgram(t, releases.Latest, "load")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cluster := startAtLevel(ctx, t, releases.Latest, 3, floorLevel)
	users := connectUsers(ctx, t, cluster, 8, program)
	users.during("upgrade", func() {
		for i := range cluster.Len() - 1 {
			check(t, replace(ctx, cluster, i, current))
			if err := raise(ctx, cluster, current); err == nil || !strings.Contains(err.Error(), "upgrade") {
				t.Fatalf("raising the level with %d upgraded servers: %v", i+1, err)
			}
		}
		check(t, replace(ctx, cluster, 2, current))
	})
	checkLevel(ctx, t, cluster, floorLevel)
	users.during("raise", func() { check(t, raise(ctx, cluster, current)) })
	checkLevel(ctx, t, cluster, newestLevel)
	users.during("attempted rollback", func() {
		if err := replace(ctx, cluster, 0, old); err == nil || !strings.Contains(err.Error(), "feature level") {
			t.Errorf("starting the release on the new data: %v", err)
		}
		cluster.Use(0, current)
		check(t, errors.Join(cluster.Run(0), cluster.WaitReady(ctx, 0)))
	})
	checkLevel(ctx, t, cluster, newestLevel)
	users.close()
}

// A rolling upgrade from an older release stops at the first server, and leaves its data alone.
func TestRollingUpgradeFromOlderReleaseStops(t *testing.T) {
	const remedy = "upgrade every server to 0.10.0 first"
	program, current := buildProgram(t, releases.Latest, "load"), filepath.Join(today(t), "coxswain")
	// The first release's servers do not tell their peers about themselves.
	for _, commit := range []string{releases.Level1, releases.V09} {
		t.Run(commit[:8], func(t *testing.T) {
			old := releasedServer(t, commit)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			cluster := start(ctx, t, old, 3)
			users := connectUsers(ctx, t, cluster, 8, program)
			users.during("server 1 becomes this source", func() {
				check(t, cluster.Stop(0))
				before := checksums(t, cluster.DataDir(0))
				cluster.Use(0, current)
				check(t, cluster.Run(0))
				status, err := cluster.Ended(ctx, 0)
				log := cluster.LogTail(0)
				if err != nil || status != 1 || !strings.Contains(log, remedy) {
					t.Fatalf("got exit status %d (%v), want 1 and %q in\n%s", status, err, remedy, log)
				}
				t.Log(log[strings.LastIndex(log, "\n")+1:])
				if after := checksums(t, cluster.DataDir(0)); !maps.Equal(before, after) {
					t.Errorf("the data directory has changed from\n%v\nto\n%v", before, after)
				}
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
