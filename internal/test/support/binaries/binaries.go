package binaries

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
)

// shared is the directory that [Prebuild] fills.
var shared struct {
	dir   string
	track func() error
}

// Prebuild builds commands, such as "cmd/cox", for all tests of a package, so that compiling does
// not count against their deadlines. It returns their directory and panics on failure. TestMain
// calls it and defers [Remove]. Each test must then call [Use] or [Path], directly or not.
func Prebuild(commands ...string) string { return PrebuildWith(nil, commands...) }

// PrebuildWith is like [Prebuild] but passes flags, such as -overlay, to the go command.
func PrebuildWith(flags []string, commands ...string) string {
	dir, err := os.MkdirTemp("", "coxswain-binaries")
	if err != nil {
		panic(err)
	}
	shared.dir, shared.track = dir, sync.OnceValue(func() error { return TrackSources(commands...) })
	if err := build(dir, flags, commands); err != nil {
		Remove()
		panic(err)
	}
	return dir
}

// Use makes the cached test result depend on the sources of what [Prebuild] built, if anything.
func Use(t testing.TB) {
	t.Helper()
	if shared.track == nil {
		return
	}
	if err := shared.track(); err != nil {
		t.Fatal(err)
	}
}

// Path calls [Use] and returns the path of a prebuilt program, such as "cox".
func Path(t testing.TB, program string) string {
	t.Helper()
	Use(t)
	return filepath.Join(shared.dir, program)
}

// Remove deletes the directory of [Prebuild] after the tests have run.
func Remove() { _ = os.RemoveAll(shared.dir) }

// Build builds commands, such as "cmd/cox", into the absolute directory dir. It also works from the
// nested modules, and always uses the dependencies of the main one.
func Build(dir string, commands ...string) error { return BuildWith(dir, nil, commands...) }

// BuildWith is like [Build] but passes flags, such as -overlay, to the go command.
func BuildWith(dir string, flags []string, commands ...string) error {
	if log := flag.Lookup("test.testlogfile"); log != nil && log.Value.String() != "" {
		if _, err := os.Stat(log.Value.String()); err != nil {
			return fmt.Errorf("building %v before the tests start would hide its sources from the test cache; use Prebuild", commands)
		}
	}
	if err := TrackSources(commands...); err != nil {
		return err
	}
	return build(dir, flags, commands)
}

func build(dir string, flags, commands []string) error {
	root, err := moduleRoot()
	if err != nil {
		return err
	}
	for _, command := range commands {
		// Unlike go build, go run caches executables, so all test packages share one link step.
		run := []string{"run", "-exec", `sh -c 'cp "$0" "$DESTINATION"'`}
		cmd := exec.Command("go", slices.Concat(run, flags, []string{"./" + command})...)
		cmd.Dir, cmd.Env = root, append(os.Environ(), "DESTINATION="+dir)
		if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
			cmd.Env = append(cmd.Env, "CGO_ENABLED=0") // only the race detector needed cgo
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("building %s: %w\n%s", command, err, out)
		}
	}
	return nil
}
