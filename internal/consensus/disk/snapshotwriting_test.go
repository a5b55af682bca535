package disk

import (
	"path/filepath"
	"testing"

	"github.com/lni/vfs"
)

// syncedFS counts the syncs of its files.
type syncedFS struct {
	FileSystem
	syncs int
}

type syncedFile struct {
	vfs.File
	fs *syncedFS
}

func (fs *syncedFS) Create(name string) (vfs.File, error) {
	file, err := fs.FileSystem.Create(name)
	return syncedFile{file, fs}, err
}

func (f syncedFile) Sync() error {
	f.fs.syncs++
	return f.File.Sync()
}

func TestASnapshotIsSyncedInParts(t *testing.T) {
	files := &syncedFS{FileSystem: NewOSFS()}
	fs := newRaftFS(files)
	dir := filepath.Join(t.TempDir(), "snapshot-9"+unfinishedSuffix)
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	file, err := fs.Create(filepath.Join(dir, "data"))
	if err != nil {
		t.Fatal(err)
	}
	for range 5 {
		if _, err := file.Write(make([]byte, snapshotSyncBytes/2)); err != nil {
			t.Fatal(err)
		}
	}
	if files.syncs != 2 {
		t.Errorf("%d syncs, want 2", files.syncs)
	}
	if err := file.Close(); err != nil {
		t.Fatal(err)
	}
}
