package coxswain_test

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"
)

// TestModuleCanBePacked: go get and go install pack the module's files first. They refuse names that some system cannot store (nul,
// con, a colon, two names that differ in case only) and more than 500 MB.
func TestModuleCanBePacked(t *testing.T) {
	if _, err := os.Stat(".git"); errors.Is(err, fs.ErrNotExist) {
		t.Skip("no git checkout: these files were packed already")
	}
	// New files count before they are committed; what .gitignore names does not.
	out, err := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		t.Fatal(err)
	}
	var files []zip.File
	for name := range strings.SplitSeq(strings.TrimSuffix(string(out), "\x00"), "\x00") {
		_, _ = os.Stat(filepath.Dir(name))        // so that a new file invalidates the cached result
		if _, err := os.Lstat(name); err == nil { // else deleted, and not committed yet
			files = append(files, moduleFile(name))
		}
	}
	if len(files) < 100 {
		t.Fatalf("git names %d files only", len(files))
	}
	version := module.Version{Path: strings.TrimSuffix(modulePrefix, "/"), Version: "v0.1.0"}
	if err := zip.Create(io.Discard, version, files); err != nil {
		t.Error(err)
	}
}

// moduleFile is the path of a file below the module's root, with slashes.
type moduleFile string

func (f moduleFile) Path() string                 { return string(f) }
func (f moduleFile) Lstat() (os.FileInfo, error)  { return os.Lstat(filepath.FromSlash(string(f))) }
func (f moduleFile) Open() (io.ReadCloser, error) { return os.Open(filepath.FromSlash(string(f))) }
