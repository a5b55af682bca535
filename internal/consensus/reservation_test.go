package consensus

import (
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// crampedDisk reserves room for log files only up to a limit, or not at all.
type crampedDisk struct {
	disk.OSFS
	room  int64 // the most that is free; below 0: the file system cannot reserve room
	taken atomic.Int64
}

type crampedFile struct {
	disk.File
	disk *crampedDisk
}

func (d *crampedDisk) OpenFile(name string, flag int, mode fs.FileMode) (disk.File, error) {
	f, err := d.OSFS.OpenFile(name, flag, mode)
	return crampedFile{f, d}, err
}

func (f crampedFile) Reserve(bytes int64) error {
	switch {
	case f.disk.room < 0:
		return &os.PathError{Op: "fallocate", Path: f.Name(), Err: syscall.EOPNOTSUPP}
	case bytes > f.disk.room:
		return &os.PathError{Op: "fallocate", Path: f.Name(), Err: syscall.ENOSPC}
	}
	f.disk.taken.Store(bytes)
	return nil
}

func TestALogStartsWhereNoRoomCanBeReserved(t *testing.T) {
	virtually(t, func(t *testing.T) {
		const warning = "cannot reserve disk space"
		for name, c := range map[string]struct {
			room  int64
			takes bool
			warns bool
		}{
			"an old file system": {room: -1, warns: true},
			"a full disk":        {room: 0},
			"a small disk":       {room: 10 << 20, takes: true},
		} {
			bubble.Step(t, name, func(t *testing.T) {
				n := newNode(t, 1, freeAddrs(t, 1))
				files := &crampedDisk{OSFS: disk.NewOSFS(), room: c.room}
				n.cfg.fileSystem = files
				n.start(t)
				submit(t, n, "a")
				n.stop(t)
				if taken := files.taken.Load(); taken > 0 != c.takes || taken > max(0, c.room) {
					t.Errorf("%d bytes were reserved", taken)
				}
				if warned := strings.Contains(n.lines.String(), warning); warned != c.warns {
					t.Errorf("warned: %v", warned)
				}
			})
		}
	})
}
