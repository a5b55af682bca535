//go:build unix

package clients

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

// Install runs make clients, which does nothing if the sources are unchanged, and returns the
// directory that contains python/bin/python and node_modules.
var Install = sync.OnceValues(func() (string, error) {
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/coxswain-io/coxswain").Output()
	if err != nil {
		return "", err
	}
	root := strings.TrimSpace(string(out))
	lock, err := os.Open(filepath.Join(root, "Makefile")) // other packages' tests run concurrently
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", err
	}
	if out, err := exec.Command("make", "-C", root, "clients").CombinedOutput(); err != nil {
		return "", fmt.Errorf("make clients: %w\n%s", err, out)
	}
	return filepath.Join(root, "bin", "_clients"), nil
})

// Track makes the cached test result depend on the packages' sources. TestMain is too early for it.
var Track = sync.OnceValue(func() error {
	return binaries.TrackInModule("deploy/clients", "client/python",
		"client/typescript/src", "client/typescript/package.json", "client/typescript/tsconfig.json")
})

func installed(t testing.TB) string {
	t.Helper()
	dir, err := Install()
	if err := errors.Join(err, Track()); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Python returns an interpreter whose environment contains only the wheel and its dependencies.
func Python(t testing.TB) string {
	t.Helper()
	return filepath.Join(installed(t), "python", "bin", "python")
}

// NodeProject returns a new directory in which scripts can import the npm package.
func NodeProject(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Symlink(filepath.Join(installed(t), "node_modules"), filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	return dir
}
