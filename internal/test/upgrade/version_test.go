//go:build linux

package upgrade_test

import (
	"os"
	"path/filepath"
	"testing"

	packages "github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

// A version is a server, with applications that use the client packages of the same commit.
type version struct {
	name     string
	commit   string // or thisSource
	coxswain string
	app      string // package app
	python   string // an interpreter that can import the wheel
	script   string // app.mjs, in a directory where it can import the npm package
}

// releasedVersion builds a release. Its binaries and packages are cached.
func releasedVersion(t *testing.T, commit string) version {
	programs, source := releases.Binaries(t, commit), releases.Source(t, commit)
	run(t, source, "flock", "Makefile", "make", "bin/_clients/installed") // other checkouts share the cache
	return newVersion(t, commit[:8], commit, programs, filepath.Join(source, "bin", "_clients"))
}

func todaysVersion(t *testing.T) version {
	installed, err := packages.Install()
	check(t, err)
	return newVersion(t, "this source", thisSource, today(t), installed)
}

// newVersion compiles package app with the packages of commit. installed is the result of
// make clients.
func newVersion(t *testing.T, name, commit, programs, installed string) version {
	dir := t.TempDir()
	v := version{
		name:     name,
		commit:   commit,
		coxswain: filepath.Join(programs, "coxswain"),
		app:      buildProgram(t, commit, "app"),
		python:   filepath.Join(installed, "python", "bin", "python"),
		script:   filepath.Join(dir, "app.mjs"),
	}
	run(t, "", "cp", "testdata/app.mjs", v.script)
	check(t, os.Symlink(filepath.Join(installed, "node_modules"), filepath.Join(dir, "node_modules")))
	return v
}

// command returns the application that uses a library.
func (v version) command(library string) []string {
	switch library {
	case "python", "asyncio":
		return []string{v.python, "testdata/app.py"}
	case "node":
		return []string{"node", v.script}
	}
	return []string{v.app}
}
