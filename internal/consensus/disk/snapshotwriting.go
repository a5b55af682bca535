package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/lni/dragonboat/v4/statemachine"
	"github.com/lni/vfs"
)

// unfinishedSuffix marks the directory of a snapshot in progress. Dragonboat renames it on
// completion, and removes leftovers at startup.
const unfinishedSuffix = ".generating"

func isUnfinishedSnapshot(dir string) bool { return strings.HasSuffix(dir, unfinishedSuffix) }

// abortedSnapshot wraps a snapshot write error. It matches [statemachine.ErrSnapshotAborted], so
// Dragonboat removes the unfinished snapshot and continues. Any other file error is fatal.
type abortedSnapshot struct{ error }

func (abortedSnapshot) Is(target error) bool { return target == statemachine.ErrSnapshotAborted }
func (e abortedSnapshot) Unwrap() error      { return e.error }

// abort wraps err so that Dragonboat continues without the snapshot.
func (fs *RaftFS) abort(err error) error {
	if err == nil {
		return nil
	}
	if fs.snapshotFailed != nil {
		fs.snapshotFailed(err)
	}
	return abortedSnapshot{err}
}

// MkdirAll implements vfs.FS.
func (fs *RaftFS) MkdirAll(dir string, mode os.FileMode) error {
	err := fs.FileSystem.MkdirAll(dir, mode)
	if isUnfinishedSnapshot(dir) {
		return fs.abort(err)
	}
	return err
}

// Rename implements vfs.FS.
func (fs *RaftFS) Rename(from, to string) error {
	err := fs.FileSystem.Rename(from, to)
	if isUnfinishedSnapshot(from) {
		return fs.abort(err)
	}
	return err
}

func (fs *RaftFS) createUnfinished(name string) (vfs.File, error) {
	file, err := fs.FileSystem.Create(name)
	if err != nil {
		return nil, fs.abort(err)
	}
	return &unfinishedFile{File: file, fs: fs, dir: filepath.Dir(name)}, nil
}

// removeSnapshot removes a complete snapshot's directory. It first renames it as unfinished, so
// that after a crash the next start removes the remains instead of reporting corruption.
func (fs *RaftFS) removeSnapshot(dir string) error {
	unfinished := dir + "-0" + unfinishedSuffix
	if err := fs.FileSystem.RemoveAll(unfinished); err != nil {
		return err
	}
	if err := fs.FileSystem.Rename(dir, unfinished); errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	// The new name must be on disk before any file is removed.
	if err := SyncDirectory(filepath.Dir(dir), fs.FileSystem); err != nil {
		return err
	}
	return fs.FileSystem.RemoveAll(unfinished)
}

// unfinishedFile is a file of a snapshot in progress, written by one goroutine. Writes fail before
// they consume the space that the log needs.
type unfinishedFile struct {
	vfs.File
	fs      *RaftFS
	dir     string
	written uint64
	synced  uint64 // bytes known to be on disk
	failed  error
}

// Write implements io.Writer.
func (f *unfinishedFile) Write(p []byte) (n int, err error) {
	if f.failed != nil {
		return 0, f.failed
	}
	f.written += uint64(len(p))
	if free, err := Free(f.dir); err == nil && !LeavesSpace(f.written, uint64(len(p)), free) {
		return 0, f.fail(fmt.Errorf("%s: wrote %d MiB; the remaining %d MiB are reserved for the log", f.dir, f.written>>20, free>>20))
	}
	if n, err = f.File.Write(p); err != nil {
		return n, f.fail(err)
	}
	if f.written-f.synced >= snapshotSyncBytes {
		f.synced = f.written
		err = f.Sync()
	}
	return n, err
}

// WriteAt implements io.WriterAt.
func (f *unfinishedFile) WriteAt(p []byte, at int64) (n int, err error) {
	if f.failed != nil {
		return 0, f.failed
	}
	if n, err = f.File.WriteAt(p, at); err != nil {
		err = f.fail(err)
	}
	return n, err
}

// Sync syncs the file. A failure is fatal, as for any sync, unless the disk is full, which some
// file systems report only here.
func (f *unfinishedFile) Sync() error {
	if f.failed != nil {
		return f.failed
	}
	err := f.File.Sync()
	if isFull(err) {
		err = f.fail(err)
	}
	return err
}

// Close implements io.Closer.
func (f *unfinishedFile) Close() error {
	if f.failed != nil {
		return f.failed
	}
	return f.File.Close()
}

// fail closes the file and returns err wrapped so that Dragonboat aborts the snapshot. Dragonboat
// might not close the file itself, and a deleted file keeps its disk space while it is open.
func (f *unfinishedFile) fail(err error) error {
	f.failed = f.fs.abort(errors.Join(err, f.File.Close()))
	return f.failed
}
