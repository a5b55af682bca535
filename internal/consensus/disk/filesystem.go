package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lni/vfs"
)

// FileSystem holds a replica's data directory. All durable writes go through it, so that tests can
// inject power loss and errors. It is safe for concurrent use.
type FileSystem interface {
	vfs.FS
	// OpenFile is os.OpenFile.
	OpenFile(name string, flag int, mode fs.FileMode) (File, error)
}

// File is an open file of a [FileSystem].
type File interface {
	vfs.File
	Name() string
	Truncate(bytes int64) error
	// Reserve allocates disk space for the start of the file without changing its size.
	Reserve(bytes int64) error
	// SyncData syncs the content and the metadata needed to read it back.
	SyncData() error
}

// OSFS is the file system of the operating system.
type OSFS struct{ vfs.FS }

// NewOSFS returns the file system of the operating system.
func NewOSFS() OSFS { return OSFS{vfs.Default} }

// OpenFile implements [FileSystem].
func (OSFS) OpenFile(name string, flag int, mode fs.FileMode) (File, error) {
	file, err := os.OpenFile(name, flag, mode)
	if err != nil {
		return nil, err
	}
	return osFile{file}, nil
}

type osFile struct{ *os.File }

func (f osFile) Reserve(bytes int64) error { return reserve(f.File, bytes) }
func (f osFile) SyncData() error           { return syncData(f.File) }

// MakeDirectory durably creates a directory and any missing parents, with mode 0700.
func MakeDirectory(path string, files FileSystem) error {
	if _, err := files.Stat(path); err == nil || !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	above := filepath.Dir(path)
	if above != path {
		if err := MakeDirectory(above, files); err != nil {
			return err
		}
	}
	if err := files.MkdirAll(path, 0o700); err != nil {
		return err
	}
	return SyncDirectory(above, files)
}

// SyncDirectory makes a directory's entries durable.
func SyncDirectory(path string, files FileSystem) error {
	f, err := files.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// ReplaceFile replaces a file's content atomically and durably.
func ReplaceFile(path string, content []byte, files FileSystem) error {
	fresh := path + ".new"
	f, err := files.OpenFile(fresh, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := files.Rename(fresh, path); err != nil {
		return err
	}
	return SyncDirectory(filepath.Dir(path), files)
}
