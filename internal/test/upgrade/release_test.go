package upgrade_test

import (
	"context"
	"errors"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/binaries"
	"github.com/coxswain-io/coxswain/internal/test/process"
)

// releases are the versions that a cluster can be upgraded from, as git names them.
var releases = []string{level1Release, level6Release, level8Release, level10Release, level11Release, level12Release, level13Release, release080, level14Release}

// The releases, named after the feature level that they introduced, or else their version.
const (
	level1Release  = "7b3f4b7d5e66e54bbdd9c32c42f38e5f2084dc3e"
	level6Release  = "92e22f8db42414a78d026e12ec906f9bdeb54882"
	level8Release  = "921a926ba23f50b1a228e76932184ddd1afd00b9"
	level10Release = "50da10d9fd1062c2909e9192f0436085498f72e3"
	level11Release = "1e8661df5128ba4b3307bea0901803bd8b433f45"
	level12Release = "f9c47857031dfa0c64e3ec706383f0dd6bfcb981"
	level13Release = "ea541d9074a626abf0717b6ef02f24c1eadd5ae0"
	release080     = "32cbf8ac9d57a82860e78739dff21166207a8a84"
	level14Release = "1f30cb1de4a04f53c791b6e1b37b83291bda77ea"
)

var required = flag.Bool("upgrade.required", false, "fail if git does not have a release, instead of skipping its test")

// TestReleasesBuild fills the cache. The Makefile runs it first, so that compiling does not count
// against the other tests' deadline.
func TestReleasesBuild(t *testing.T) {
	for _, commit := range releases {
		t.Run(commit[:8], func(t *testing.T) { released(t, commit) })
	}
}

// released returns the directory with coxswain and cox of a release.
func released(t *testing.T, commit string) string {
	t.Helper()
	return cached(t, commit, func(dir string) {
		run(t, releasedSource(t, commit), "go", "build", "-o", dir, "./cmd/coxswain", "./cmd/cox")
	})
}

// releasedSource returns the directory with the source of a release.
func releasedSource(t *testing.T, commit string) string {
	t.Helper()
	return cached(t, commit+"-source", func(dir string) {
		top, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
		if err == nil {
			err = exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run()
		}
		if err != nil {
			if *required {
				t.Fatalf("git does not have commit %s: %v: fetch the whole history (git fetch --unshallow)", commit, err)
			}
			t.Skipf("git does not have commit %s: %v: this is no checkout, or a shallow one", commit, err)
		}
		archive := filepath.Join(t.TempDir(), "source.tar")
		run(t, strings.TrimSpace(string(top)), "git", "archive", "--output", archive, commit)
		run(t, dir, "tar", "-xf", archive)
	})
}

// cached returns a directory in the user's cache. It calls fill unless an earlier test has.
func cached(t *testing.T, name string, fill func(dir string)) string {
	t.Helper()
	if testing.Short() {
		t.Skip("-short: needs the git history; run make upgrade")
	}
	cache, err := os.UserCacheDir()
	check(t, err)
	cache = filepath.Join(cache, "coxswain-releases")
	dir := filepath.Join(cache, name)
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	check(t, os.MkdirAll(cache, 0o755))
	building, err := os.MkdirTemp(cache, "building-")
	check(t, err)
	defer os.RemoveAll(building)
	fill(building)
	if err := os.Rename(building, dir); err != nil && !errors.Is(err, fs.ErrExist) { // another test was faster
		t.Fatal(err)
	}
	return dir
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// today returns the directory with coxswain of this source.
func today(t *testing.T) string {
	t.Helper()
	programs := t.TempDir()
	if err := binaries.Build(programs, "cmd/coxswain"); err != nil {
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
