package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/kubernetes"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/server"
)

// oldLogPrefix is the name prefix of the Raft logs that "members recover" has replaced.
const oldLogPrefix = "raft.until-"

// asideLayout is the time layout that names the data which a restore has replaced.
const asideLayout = "until-20060102T150405Z"

// restoreTarget is the data directory of a restore.
type restoreTarget struct {
	path    string
	hasData bool            // it holds a stopped server's data, possibly damaged
	owner   *syscall.Stat_t // the directory's owner; nil if it does not exist

	aside   string // where the previous data has been moved, if anywhere
	renamed bool   // the whole directory was renamed
}

func inspectTarget(path string) (*restoreTarget, error) {
	id, err := consensus.StoredID(path)
	t := &restoreTarget{path: path, hasData: id != 0 || errors.Is(err, consensus.ReasonIdentity)}
	if err != nil && !t.hasData {
		return nil, err
	}
	if t.owner, err = statOf(path); errors.Is(err, fs.ErrNotExist) {
		return t, nil
	}
	return t, err
}

func statOf(path string) (*syscall.Stat_t, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	return info.Sys().(*syscall.Stat_t), nil
}

// moveDataAside moves the existing data out of the way by renaming the directory. If the directory
// must stay in place (see [mustStay]) or cannot be renamed, as with a mount point, it moves the
// server's files into a subdirectory instead.
func (t *restoreTarget) moveDataAside() error {
	dir := filepath.Clean(t.path)
	var until string
	for at := time.Now(); until == "" || exists(dir+"."+until) || exists(filepath.Join(dir, until)); at = at.Add(time.Second) {
		until = at.UTC().Format(asideLayout)
	}
	if !mustStay(dir) && os.Rename(dir, dir+"."+until) == nil {
		t.aside, t.renamed = dir+"."+until, true
		return nil
	}
	aside := filepath.Join(dir, until)
	if err := os.Mkdir(aside, 0o700); err != nil {
		return err
	}
	if err := moveServerFiles(dir, aside); err != nil {
		return errors.Join(err, moveServerFiles(aside, dir), os.Remove(aside))
	}
	t.aside = aside
	return nil
}

// openReplaced opens the data with which the server in dir last ran. If dir was restored and has not
// been started since, an earlier restore has moved that data aside.
func openReplaced(dir string) (*server.Survivor, error) {
	old, err := server.OpenSurvivor(dir, zerolog.Nop())
	for _, aside := range asidesOf(filepath.Clean(dir)) {
		if errors.Is(err, consensus.ErrNeverStarted) {
			old, err = server.OpenSurvivor(aside, zerolog.Nop())
		}
	}
	return old, err
}

// asidesOf returns the directories that moveDataAside has created for dir, newest first.
func asidesOf(dir string) (asides []string) {
	for parent, prefix := range map[string]string{dir: "", filepath.Dir(dir): filepath.Base(dir) + "."} {
		entries, _ := os.ReadDir(parent) // without an aside, the caller warns that it cannot compare
		for _, e := range entries {
			until, ok := strings.CutPrefix(e.Name(), prefix)
			if _, err := time.Parse(asideLayout, until); ok && err == nil {
				asides = append(asides, filepath.Join(parent, e.Name()))
			}
		}
	}
	until := func(aside string) string { return aside[len(aside)-len(asideLayout):] }
	slices.SortFunc(asides, func(a, b string) int { return strings.Compare(until(b), until(a)) })
	return asides
}

// mustStay reports whether dir is a link, which may lead to another disk, or holds the operator's
// files, such as backups and certificates.
func mustStay(dir string) bool {
	if _, err := os.Readlink(dir); err == nil {
		return true
	}
	entries, err := os.ReadDir(dir)
	return err != nil || slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		leftover := e.Type() == fs.ModeSocket || strings.HasPrefix(e.Name(), oldLogPrefix)
		return !leftover && !slices.Contains(serverFiles(), e.Name())
	})
}

// moveDataBack deletes the restored files and undoes moveDataAside. It does nothing if nothing was
// moved.
func (t *restoreTarget) moveDataBack() error {
	switch {
	case t.aside == "":
		return nil
	case t.renamed:
		if err := os.RemoveAll(t.path); err != nil {
			return err
		}
		return os.Rename(t.aside, filepath.Clean(t.path))
	}
	for _, name := range serverFiles() {
		if err := os.RemoveAll(filepath.Join(t.path, name)); err != nil {
			return err
		}
	}
	if err := moveServerFiles(t.aside, t.path); err != nil {
		return err
	}
	return os.Remove(t.aside)
}

// serverFiles returns the names of the server's own files in a data directory. It excludes other
// files, such as backups.
func serverFiles() []string {
	return append(server.DataFiles(), kubernetes.RemovedName, peerTLSName)
}

func moveServerFiles(from, to string) error {
	// Move the logs left by earlier recoveries too, because a later recovery may need the same
	// name.
	oldLogs, err := fs.Glob(os.DirFS(from), oldLogPrefix+"*")
	if err != nil {
		return err
	}
	for _, name := range append(serverFiles(), oldLogs...) {
		if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// giveToOwner changes the owner of the server's files to that of the data directory, if root has
// written them. A failure is only a warning: if root may not change owners, as in some containers,
// it probably runs the server too.
func (t *restoreTarget) giveToOwner() {
	if os.Geteuid() != 0 || t.owner == nil || t.owner.Uid == 0 {
		return
	}
	if err := errors.Join(t.chown(t.path), t.chown(t.aside)); err != nil {
		fmt.Fprintf(os.Stderr, "coxswain: the data belongs to root; if user %d runs the server, change the owner of %s (%v)\n", t.owner.Uid, t.path, err)
	}
}

func (t *restoreTarget) chown(dir string) error {
	root, err := os.OpenRoot(dir) // keep symbolic links from escaping dir
	if dir == "" || errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if name != "." && filepath.Dir(name) == "." && !slices.Contains(serverFiles(), name) {
			if entry.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		return root.Lchown(name, int(t.owner.Uid), int(t.owner.Gid))
	})
}
