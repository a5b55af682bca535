package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Contents is what [Survey] found in Dragonboat's directory.
type Contents struct {
	// Snapshot is the path of the newest snapshot that the log has recorded, or empty.
	Snapshot      string
	SnapshotBytes uint64 // size of that file
	// Complete is set if this replica wrote the snapshot and all its files exist. Otherwise it was
	// received without metadata, or a crash interrupted its removal.
	Complete bool
	// ReplaceableBytes is the size of the files that a new snapshot makes obsolete: all snapshots,
	// and all log files but the newest.
	ReplaceableBytes uint64
}

// Survey scans Dragonboat's directory. Files may be added and removed concurrently.
func Survey(raftDir string) (Contents, error) {
	var found Contents
	var newestSnapshot, newestSegment string
	var newestSegmentBytes uint64
	// The trailing separator makes WalkDir follow raftDir if it is a symbolic link.
	err := filepath.WalkDir(raftDir+string(filepath.Separator), func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		name := entry.Name()
		if entry.IsDir() {
			// Names contain the log index in fixed-width hexadecimal, so they sort by age. Skip a
			// snapshot that still has its flag file: the log may not have recorded it before a
			// crash, so Dragonboat decides whether to use it.
			if snapshotDirName.MatchString(name) && name > newestSnapshot && !has(path, snapshotFlag) {
				newestSnapshot = name
				found.Snapshot, found.SnapshotBytes = filepath.Join(path, name+snapshotSuffix), 0
				found.Complete = has(path, name+snapshotSuffix) && has(path, snapshotMetadata)
			}
			return nil
		}
		if !isSegment(path) && !strings.HasSuffix(path, snapshotSuffix) {
			return nil
		}
		info, err := entry.Info()
		if err != nil {
			return nil // the file has been removed
		}
		bytes := uint64(info.Size())
		found.ReplaceableBytes += bytes
		if path == found.Snapshot {
			found.SnapshotBytes = bytes
		}
		if isSegment(path) && path > newestSegment {
			newestSegment, newestSegmentBytes = path, bytes
		}
		return nil
	})
	found.ReplaceableBytes -= newestSegmentBytes
	return found, err
}

// has reports whether dir may contain the named file.
func has(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return !errors.Is(err, fs.ErrNotExist)
}
