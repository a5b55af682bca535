package releases

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The commits of the releases, named after their version, or else the feature level that they
// introduced.
const (
	Level1  = "7b3f4b7d5e66e54bbdd9c32c42f38e5f2084dc3e"
	Level6  = "92e22f8db42414a78d026e12ec906f9bdeb54882"
	Level8  = "921a926ba23f50b1a228e76932184ddd1afd00b9"
	Level10 = "50da10d9fd1062c2909e9192f0436085498f72e3"
	Level11 = "1e8661df5128ba4b3307bea0901803bd8b433f45"
	Level12 = "f9c47857031dfa0c64e3ec706383f0dd6bfcb981"
	V07     = "ea541d9074a626abf0717b6ef02f24c1eadd5ae0"
	V08     = "32cbf8ac9d57a82860e78739dff21166207a8a84"
	V09     = "1f30cb1de4a04f53c791b6e1b37b83291bda77ea"
	V010    = "ba58d571fa5a99682f027ee8ce09187cb879596a"
	V011    = "f166a67ac741112cce55778f82c29b636f381d1d"
)

// Latest is the only release whose servers and clients work together with this source.
const Latest = V011

// All lists the releases, oldest first.
var All = []string{Level1, Level6, Level8, Level10, Level11, Level12, V07, V08, V09, V010, V011}

var required = flag.Bool("upgrade.required", false, "fail if git does not have a release, instead of skipping its test")

// Binaries returns the directory with coxswain and cox of a release.
func Binaries(t *testing.T, commit string) string {
	t.Helper()
	return Cached(t, commit, func(dir string) {
		run(t, Source(t, commit), "go", "build", "-o", dir, "./cmd/coxswain", "./cmd/cox")
	})
}

// Source returns the directory with the source of a release.
func Source(t *testing.T, commit string) string {
	t.Helper()
	return Cached(t, commit+"-source", func(dir string) {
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

// Cached returns a directory in the user's cache. It calls fill unless an earlier test has.
func Cached(t *testing.T, name string, fill func(dir string)) string {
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

func run(t *testing.T, dir, program string, args ...string) {
	t.Helper()
	c := exec.CommandContext(t.Context(), program, args...)
	c.Dir = dir
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v: %s", program, strings.Join(args, " "), err, out)
	}
}
