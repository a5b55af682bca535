package consensus

import (
	"fmt"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

// FreeDisk returns the bytes available to an unprivileged process in dir, or [math.MaxInt64] if the
// file system reports no size, as ramfs and some network file systems do.
func FreeDisk(dir string) (uint64, error) { return disk.Free(dir) }

// spaceForSnapshot rejects an incoming snapshot that does not fit on disk, which would make
// Dragonboat crash.
func (c *Config) spaceForSnapshot(bytes uint64) error {
	free, err := disk.Free(c.DataDir)
	if err != nil || disk.LeavesSpace(bytes, bytes, free) {
		return nil
	}
	return fmt.Errorf("no disk space for the snapshot that this server needs to catch up: it has %d MiB, and %d MiB are free in %s",
		bytes>>20, free>>20, c.DataDir)
}

// snapshotBytes returns the size of the newest snapshot, or 0 if there is none.
func (c *Config) snapshotBytes() uint64 {
	found, err := disk.Survey(c.raftDir())
	if err != nil {
		return 0
	}
	return found.SnapshotBytes
}

// replaceableBytes estimates the size of the files that a new snapshot makes obsolete.
func (c *Config) replaceableBytes() uint64 {
	found, _ := disk.Survey(c.raftDir()) // a partial result is good enough
	return found.ReplaceableBytes
}
