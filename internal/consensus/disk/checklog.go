package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lni/dragonboat/v4/raftpb"
)

// bootstrapPrefix is the name prefix of the file in which tan records that a replica has a log.
const bootstrapPrefix = "BOOTSTRAP-"

// CheckLog reads the whole log in raftDir, which must not be open, and reports whether there is
// one. It returns an error if the log is corrupt, or if one of its files or its snapshot is
// missing. It tolerates a torn last record, and modifies nothing. newestSnapshot is as in
// [LogDBFactory].
func CheckLog(raftDir, newestSnapshot string) (exists bool, _ error) {
	var recorded raftpb.Snapshot
	var home string
	err := filepath.WalkDir(raftDir+string(filepath.Separator), func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil && filepath.Clean(path) == filepath.Clean(raftDir) && errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil || !entry.Type().IsRegular():
			return err
		case strings.HasPrefix(entry.Name(), bootstrapPrefix):
			exists, home = true, filepath.Join(path, "../../..") // path is HOME/tandb/bootstrap/FILE
		case entry.Name() == currentName:
			return checkListedLogs(filepath.Dir(path))
		case isSegment(path):
			if err := checkSegment(path); err != nil {
				return err
			}
			return findSnapshot(path, &recorded)
		}
		return nil
	})
	if err == nil {
		err = checkManifests(raftDir)
	}
	if err == nil && exists {
		err = checkRecordedSnapshot(recorded, newestSnapshot, home)
	}
	return exists, err
}

// checkListedLogs returns an error if a log file that dir's manifest lists is missing.
func checkListedLogs(dir string) error {
	_, listed, err := readManifest(dir)
	if err != nil {
		return err
	}
	for number := range listed {
		if _, err := os.Stat(filepath.Join(dir, fmt.Sprintf("%06d%s", number, segmentSuffix))); err != nil {
			return err
		}
	}
	return nil
}

// findSnapshot replaces newest if the log file at path records a newer snapshot.
func findSnapshot(path string, newest *raftpb.Snapshot) error {
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	records, _ := recordsOf(file) // a crash can leave a torn last record
	for _, record := range records {
		var u raftpb.Update
		if err := u.Unmarshal(record); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		if u.Snapshot.Index > newest.Index {
			*newest = u.Snapshot
		}
	}
	return nil
}
