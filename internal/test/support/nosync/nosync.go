package nosync

import (
	"io/fs"

	"github.com/lni/vfs"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

// New returns the operating system's file system without syncs and space reservations.
func New() disk.FileSystem { return fileSystem{disk.NewOSFS()} }

type fileSystem struct{ disk.FileSystem }

func (s fileSystem) Create(name string) (vfs.File, error) { return wrap(s.FileSystem.Create(name)) }

func (s fileSystem) OpenDir(name string) (vfs.File, error) { return wrap(s.FileSystem.OpenDir(name)) }

func (s fileSystem) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	return wrap(s.FileSystem.Open(name, options...))
}

func (s fileSystem) OpenFile(name string, flag int, mode fs.FileMode) (disk.File, error) {
	f, err := s.FileSystem.OpenFile(name, flag, mode)
	if err != nil {
		return nil, err
	}
	return logFile{f}, nil
}

func wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return file{f}, nil
}

type file struct{ vfs.File }

func (file) Sync() error { return nil }

type logFile struct{ disk.File }

func (logFile) Sync() error         { return nil }
func (logFile) SyncData() error     { return nil }
func (logFile) Reserve(int64) error { return nil }
