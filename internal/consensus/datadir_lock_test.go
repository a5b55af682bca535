package consensus

import (
	"syscall"
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

func TestDataDirectoryIsUnlockedWhileChildSharesItsDescriptor(t *testing.T) {
	path := t.TempDir()
	dir, err := openDataDir(path, disk.NewOSFS())
	if err != nil {
		t.Fatal(err)
	}
	inherited, err := syscall.Dup(int(dir.lock.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(inherited)
	if err := dir.close(); err != nil {
		t.Fatal(err)
	}
	if err := CheckUnused(path); err != nil {
		t.Error(err)
	}
}
