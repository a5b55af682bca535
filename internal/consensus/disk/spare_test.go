package disk

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// copyingDisk takes new room for each write to a log file, like btrfs.
type copyingDisk struct {
	OSFS
	free int64 // besides what the spare file keeps
}

type copyingFile struct {
	File
	disk *copyingDisk
}

func (d *copyingDisk) OpenFile(name string, flag int, mode fs.FileMode) (File, error) {
	f, err := d.OSFS.OpenFile(name, flag, mode)
	return &copyingFile{f, d}, err
}

func (f *copyingFile) Reserve(int64) error { return nil }

// Truncate takes or gives back the room of the spare file.
func (f *copyingFile) Truncate(bytes int64) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	f.disk.free -= bytes - info.Size()
	return f.File.Truncate(bytes)
}

// WriteAt writes what fits.
func (f *copyingFile) WriteAt(p []byte, at int64) (int, error) {
	fits := min(int64(len(p)), f.disk.free)
	n, err := f.File.WriteAt(p[:fits], at)
	f.disk.free -= int64(n)
	if err == nil && n < len(p) {
		err = &os.PathError{Op: "write", Path: f.Name(), Err: syscall.ENOSPC}
	}
	return n, err
}

func TestALogGoesOnInItsSpareRoomWhereWritesTakeNewRoom(t *testing.T) {
	disk := &copyingDisk{OSFS: NewOSFS(), free: 1 << 30}
	files := newRaftFS(disk)
	files.needsSpare = func(string) bool { return true }
	files.freeDisk = func(string) (uint64, error) { return uint64(disk.free), nil }
	path := filepath.Join(t.TempDir(), "000001"+segmentSuffix)
	file, err := files.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var written []byte
	write := func(records int) error {
		for range records {
			p := bytes.Repeat([]byte{byte(len(written)/100_000 + 1)}, 100_000)
			n, err := file.Write(p)
			written = append(written, p[:n]...)
			if err != nil {
				return err
			}
		}
		return nil
	}
	spare := filepath.Join(filepath.Dir(path), spareName)
	if kept := sizeOf(t, spare); kept != 64<<20 {
		t.Fatalf("%d bytes are kept", kept)
	}

	disk.free = 50_000 // others have taken the rest
	if err := write(50); err != nil {
		t.Fatalf("on a full disk, after %d bytes: %v", len(written), err)
	}
	if kept := sizeOf(t, spare); kept < 50<<20 {
		t.Errorf("only %d bytes are still kept after %d", kept, len(written))
	}
	disk.free = 1 << 30
	if err := write(5); err != nil {
		t.Fatal(err)
	}
	if kept := sizeOf(t, spare); kept != 64<<20 {
		t.Errorf("with room again %d bytes are kept", kept)
	}
	if err := os.Remove(spare); err != nil {
		t.Fatal(err)
	}
	disk.free = 50_000
	if err := write(1); !isFull(err) {
		t.Errorf("a record that does not fit: %v", err)
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.HasPrefix(got, written) {
		t.Errorf("the log differs from the %d bytes that were written: %v", len(written), err)
	}
}
