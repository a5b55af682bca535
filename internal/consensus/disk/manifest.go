package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// tan lists its log files in a manifest such as MANIFEST-000123, and names the manifest in CURRENT.
// Both use the log file format. tan overlooks some corruption:
//
//   - Without CURRENT it starts a new log.
//   - It reads a corrupt manifest only up to the corruption.
//   - It ignores unlisted log files, and older ones without an index.
//
// The replica would then silently forget votes and entries, so [checkManifests] runs first. tan's
// write order ensures that a crash cannot cause these conditions:
//
//   - The manifest is synced before a log file gets its first record, so a newer unlisted file is
//     empty.
//   - A log file's index is durably renamed into place before the next log file is created.
//   - Log files leave the manifest before they are deleted. The active one never does.
//   - Each start writes and syncs a new manifest before it renames CURRENT.
//
// Importing a snapshot creates a log file without indexing the previous one, but snapshots are
// imported only into an empty directory.
const (
	currentName = "CURRENT"
	indexSuffix = ".index"

	// Tags of the fields in a manifest record. Each field holds a file number.
	manifestNext    = 1 // the next file's number
	manifestDeleted = 2 // a log file that is no longer used
	manifestNew     = 3 // a new log file
)

// checkManifests returns an error if tan would ignore a log file under dir that contains or once
// contained records; see [segment.mark]. If cutSegments has not run yet, it may miss a file that
// has lost its records.
func checkManifests(dir string) error {
	logs := map[string][]uint64{} // numbers of log files with records, by directory
	err := filepath.WalkDir(dir+string(filepath.Separator), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || !isSegment(path) {
			return err
		}
		number, err := strconv.ParseUint(strings.TrimSuffix(entry.Name(), segmentSuffix), 10, 64)
		if err != nil {
			return nil // not one of tan's log files
		}
		if info, err := entry.Info(); err != nil {
			return err
		} else if info.Size() == 0 {
			if _, err := os.Lstat(markOf(path)); err == nil {
				return fmt.Errorf("%s is damaged: its records are gone", path)
			}
			return nil
		}
		logs[filepath.Dir(path)] = append(logs[filepath.Dir(path)], number)
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil // first start: there is no log yet
	}
	for dir, numbers := range logs {
		err = errors.Join(err, checkManifest(dir, numbers))
	}
	return err
}

// checkManifest checks one directory's manifest against logs, its non-empty log files. Unlisted
// files older than the newest listed one are pending deletion.
func checkManifest(dir string, logs []uint64) error {
	path, listed, err := readManifest(dir)
	if err != nil {
		return err
	}
	newest := uint64(0)
	for number := range listed {
		newest = max(newest, number)
	}
	for _, number := range logs {
		name := fmt.Sprintf("%06d", number)
		if number > newest {
			return fmt.Errorf("%s is damaged: it does not list the log file %s", path, name+segmentSuffix)
		}
		if number == newest || !listed[number] {
			continue
		}
		if _, err := os.Stat(filepath.Join(dir, name+indexSuffix)); err != nil {
			return fmt.Errorf("the index of a log file: %w", err)
		}
	}
	return nil
}

// readManifest returns the path of dir's current manifest and the log files that it lists.
func readManifest(dir string) (path string, listed map[uint64]bool, err error) {
	current, err := os.ReadFile(filepath.Join(dir, currentName))
	if err != nil {
		return "", nil, err
	}
	names, whole := recordsOf(current)
	if len(names) == 0 || !whole {
		return "", nil, fmt.Errorf("%s is damaged", filepath.Join(dir, currentName))
	}
	path = filepath.Join(dir, filepath.Base(strings.TrimSpace(string(names[0]))))
	manifest, err := os.ReadFile(path)
	if err != nil {
		return "", nil, err
	}
	// Ignore a torn last record in the manifest. It matters only if a log file was created after
	// it, which checkManifest detects.
	edits, _ := recordsOf(manifest)
	listed, err = listedLogs(edits)
	if err != nil {
		return "", nil, fmt.Errorf("%s: %w", path, err)
	}
	return path, listed, nil
}

// listedLogs returns the log files that are in use after all records of a manifest.
func listedLogs(edits [][]byte) (map[uint64]bool, error) {
	listed := map[uint64]bool{}
	for _, edit := range edits {
		for in := bytes.NewReader(edit); in.Len() > 0; {
			tag, err := binary.ReadUvarint(in)
			if err != nil {
				return nil, err
			}
			number, err := binary.ReadUvarint(in)
			if err != nil {
				return nil, err
			}
			switch tag {
			case manifestNext:
			case manifestDeleted:
				delete(listed, number)
			case manifestNew:
				listed[number] = true
			default:
				return nil, fmt.Errorf("unknown tag %d", tag)
			}
		}
	}
	return listed, nil
}

// recordsOf returns a small file's records up to the first corrupt one, and whether all are intact.
func recordsOf(file []byte) (records [][]byte, whole bool) {
	var record []byte
	for block := range slices.Chunk(file, blockBytes) {
		for at := 0; at+chunkHeaderBytes <= len(block); {
			kind, next, whole := chunkAt(block, at)
			if !whole {
				return records, false
			}
			record = append(record, block[at+chunkHeaderBytes:next]...)
			if kind == chunkFull || kind == chunkLast {
				records, record = append(records, record), nil
			}
			at = next
		}
	}
	return records, true
}
