package upgrade_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// The levels at which this source serves. Older data is raised to floorLevel, the newest level of
// the latest release.
const floorLevel, newestLevel = 16, 17

// TestReleasesBuild fills the cache. The Makefile runs it first, so that compiling does not count
// against the other tests' deadline.
func TestReleasesBuild(t *testing.T) {
	for _, commit := range releases.All {
		t.Run(commit[:8], func(t *testing.T) { releases.Binaries(t, commit) })
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// releasedServer returns the path of a release's coxswain.
func releasedServer(t *testing.T, commit string) string {
	t.Helper()
	return filepath.Join(releases.Binaries(t, commit), "coxswain")
}

// everyServer is the last release whose clients work with the servers of all earlier ones.
const everyServer = releases.V010

// movedImports translates import paths to those of each release with which programs are built.
var movedImports = map[string][]string{
	releases.V011: beforeTestGroups,
	everyServer: append([]string{
		"coxswain/internal/ports/zookeeper/jute", "coxswain/wire/jute",
		"coxswain/internal/test/process", "coxswain/server/process",
	}, beforeTestGroups...),
}

var beforeTestGroups = []string{
	"coxswain/internal/test/checker/", "coxswain/internal/test/",
	"coxswain/internal/test/support/testkit", "coxswain/internal/test/poll",
	"testkit.", "poll.",
}

// thisSource is the argument of buildProgram that selects today's packages.
const thisSource = ""

// buildProgram builds the command in a subdirectory of this package with the packages of a release,
// or of thisSource, and returns its path.
func buildProgram(t *testing.T, commit, name string) string {
	t.Helper()
	dir := t.TempDir()
	if commit == thisSource {
		check(t, binaries.Build(dir, "internal/test/upgrade/"+name))
		return filepath.Join(dir, name)
	}
	// An overlay places the files inside the release's module, where they may import its internals.
	source, replace := releases.Source(t, commit), map[string]string{}
	files, err := os.ReadDir(name)
	check(t, err)
	for _, file := range files {
		code, err := os.ReadFile(filepath.Join(name, file.Name()))
		check(t, err)
		translated := filepath.Join(dir, file.Name())
		check(t, os.WriteFile(translated, []byte(strings.NewReplacer(movedImports[commit]...).Replace(string(code))), 0o600))
		replace[filepath.Join(source, "overlaid", file.Name())] = translated
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	check(t, err)
	check(t, os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o600))
	run(t, source, "go", "build", "-overlay", filepath.Join(dir, "overlay.json"), "-o", filepath.Join(dir, name), "./overlaid")
	return filepath.Join(dir, name)
}

// today returns the directory with coxswain and cox of this source.
func today(t *testing.T) string {
	t.Helper()
	programs := t.TempDir()
	if err := binaries.Build(programs, "cmd/coxswain", "cmd/cox"); err != nil {
		t.Fatal(err)
	}
	return programs
}

// run runs a program in a directory and returns what it has written.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	c := exec.CommandContext(t.Context(), program, args...)
	c.Dir = dir
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v: %s", program, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// coxCommand returns a command that runs the program cox against a cluster.
func coxCommand(ctx context.Context, cox string, cluster *process.Cluster, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, cox, append([]string{"-s", strings.Join(cluster.Addrs(), ",")}, args...)...)
}

// start starts n servers of a program. They are stopped when the test ends.
func start(ctx context.Context, t *testing.T, coxswain string, n int, flags ...string) *process.Cluster {
	t.Helper()
	cluster, err := process.Start(ctx, coxswain, t.TempDir(), n, flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cluster.Close(); err != nil {
			t.Error(err)
		}
	})
	return cluster
}

// startAtLevel starts n servers of a release, and waits until they have raised their new cluster to
// the release's level.
func startAtLevel(ctx context.Context, t *testing.T, commit string, n int, level uint64) *process.Cluster {
	t.Helper()
	cluster := start(ctx, t, releasedServer(t, commit), n)
	testkit.Until(ctx, t, fmt.Sprint("level ", level), func() bool {
		status, err := cluster.Agreed(ctx)
		return err == nil && max(status.Level, 1) == level // the first release reports none
	})
	return cluster
}

// replace stops server i with SIGTERM, and waits until it is ready again with another executable.
func replace(ctx context.Context, cluster *process.Cluster, i int, coxswain string) error {
	cluster.Use(i, coxswain)
	return errors.Join(cluster.Stop(i), cluster.Run(i), cluster.WaitReady(ctx, i))
}

// replaceEach makes a rolling restart with another executable.
func replaceEach(ctx context.Context, t *testing.T, cluster *process.Cluster, coxswain string) {
	t.Helper()
	for i := range cluster.Len() {
		check(t, replace(ctx, cluster, i, coxswain))
	}
}

// raise raises the cluster to the newest level through its first server.
func raise(ctx context.Context, cluster *process.Cluster, coxswain string) error {
	out, err := exec.CommandContext(ctx, coxswain, "members", "level", fmt.Sprint(newestLevel), "--data-dir", cluster.DataDir(0)).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// checkLevel waits until the running servers agree, and fails unless they are at the given level.
func checkLevel(ctx context.Context, t *testing.T, cluster *process.Cluster, want uint64) {
	t.Helper()
	status, err := cluster.Agreed(ctx)
	check(t, err)
	if status.Level != want {
		t.Fatalf("the cluster is at level %d, want %d", status.Level, want)
	}
}
