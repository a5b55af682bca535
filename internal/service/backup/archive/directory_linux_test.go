package archive

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestArchiveIgnoresBackupThatItMayNotRead(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, nameOf(time.Now().UTC(), 2)), nil, 0); err != nil {
		t.Fatal(err)
	}
	a := newCluster("a", 1).server(dir, 1)
	found, err := a.list()
	if err != nil || len(found) != 1 {
		t.Fatalf("found %v, %v", found, err)
	}
	// Root can read any file, so give up that privilege on this thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const nobody = 65534
	user, _ := unix.SetfsuidRetUid(nobody)
	defer unix.Setfsuid(user)
	if _, err := a.header(found[0].name); !os.IsPermission(err) {
		t.Fatalf("reading the backup: got %v, want a permission error", err)
	}
	if !a.due(a.newest(found)) {
		t.Error("no backup is due")
	}
}
