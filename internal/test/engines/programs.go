package engines

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
)

// Require fails the test unless it runs as root and finds all programs, given by name or path.
func Require(t testing.TB, programs ...string) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Fatal("this test needs root")
	}
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%v; go doc ./internal/test/engines lists the packages to install", err)
		}
	}
}

// run returns a program's output, and fails the test unless it succeeds.
func run(t testing.TB, program string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// write creates or replaces a world-readable file, with its directory.
func write(t testing.TB, path, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// packageDir is where go test started this process. Tests may change directory later.
var packageDir, _ = os.Getwd()

// checkout returns the module's root directory.
func checkout(t testing.TB) string {
	t.Helper()
	return filepath.Dir(run(t, "go", "-C", packageDir, "env", "GOMOD"))
}

var release sync.Once

// Package builds the Debian package of the checked-out commit into dist/ and returns its path.
func Package(t testing.TB) string {
	t.Helper()
	root := checkout(t)
	release.Do(func() { run(t, "make", "-C", root, "release", "SYSTEMS=linux-"+runtime.GOARCH) })
	return builtPackage(t, root)
}

// builtPackage returns the path of the Debian package that make release has built in root.
func builtPackage(t testing.TB, root string) string {
	t.Helper()
	found, _ := filepath.Glob(filepath.Join(root, "dist", "*.deb"))
	if len(found) != 1 {
		t.Fatalf("make release built the packages %v, want one", found)
	}
	return found[0]
}
