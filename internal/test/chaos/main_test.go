package chaos_test

import (
	"flag"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/chaos"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/overlay"
)

// directory is for what outlives one test: binaries.
var directory string

var fsync = flag.Duration("chaos.fsync", 0, "time added to every fsync for the whole run (root)")

func TestMain(m *testing.M) {
	flag.Parse()
	if *fsync > 0 {
		if err := chaos.DelaySyncs(*fsync); err != nil {
			panic(err)
		}
	}
	os.Exit(func() int {
		var err error
		if directory, err = os.MkdirTemp("", "coxchaos"); err != nil {
			panic(err)
		}
		defer os.RemoveAll(directory)
		return m.Run()
	}())
}

// plain builds coxswain as it is released.
var plain = sync.OnceValues(func() (string, error) {
	return filepath.Join(directory, "coxswain"), binaries.Build(directory, "cmd/coxswain")
})

// clocked builds a coxswain whose wall clock can be shifted. Its first use recompiles the standard
// library, which takes minutes.
var clocked = sync.OnceValues(func() (string, error) {
	tree, err := overlay.Find()
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir() // a stable path keeps the build cacheable
	if err != nil {
		return "", err
	}
	replaced, err := tree.Write(filepath.Join(cache, "coxswain-wallclock"), overlay.WallClock())
	if err != nil {
		return "", err
	}
	dir := filepath.Join(directory, "clocked")
	if err := os.Mkdir(dir, 0o755); err != nil {
		return "", err
	}
	return filepath.Join(dir, "coxswain"), binaries.BuildWith(dir, []string{"-overlay", replaced}, "cmd/coxswain")
})
