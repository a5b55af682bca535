package disk

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// PrepareLog must be called just before the log in raftDir is opened. It truncates what a crash
// left after the last record, and returns an error for corruption that tan would miss.
// It writes through files.
func PrepareLog(raftDir string, files FileSystem) error {
	if err := cutSegments(raftDir, files); err != nil {
		return err
	}
	return checkManifests(raftDir)
}

// cutSegments truncates every log file under dir after its last intact record. A crash can leave
// zeros or a torn record there, which tan would report as corruption. At most one record is
// unsynced, so a corrupt record followed by intact ones is an error. A corrupt last record looks
// torn and is truncated.
//
// It also syncs the directories, whose changes a killed process may have left in the page cache.
func cutSegments(dir string, files FileSystem) error {
	// The trailing separator makes WalkDir follow dir if it is a symbolic link.
	err := filepath.WalkDir(dir+string(filepath.Separator), func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return SyncDirectory(path, files)
		case entry.Type().IsRegular() && isSegment(path):
			return cutSegment(path, files)
		}
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil // first start: there is no log yet
	}
	return err
}

func cutSegment(path string, files FileSystem) error {
	file, err := files.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if wasClosed(path, info.Size()) {
		return nil
	}
	start, end, err := lastRecord(file)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	// The last record may exist only in the page cache. If its sync failed, Linux has even marked it
	// clean, so another sync would skip it. Write it again before Raft takes it for durable.
	record := make([]byte, end-start)
	if _, err := file.ReadAt(record, start); err != nil {
		return err
	}
	if _, err := file.WriteAt(record, start); err != nil && !isFull(err) {
		return err
	}
	// Cut off everything after the last record. This also releases the disk space reserved beyond
	// it, which tan would never release.
	if err := file.Truncate(end); err != nil {
		return err
	}
	return file.Sync()
}

// wasClosed reports whether a log file was closed cleanly, and so ends with its last record. That
// requires the index file, which tan writes when it closes the log file. It also requires a size
// that is not a multiple of the page size, because the process may have exited before it truncated
// the zeros.
func wasClosed(path string, size int64) bool {
	_, err := os.Stat(strings.TrimSuffix(path, segmentSuffix) + indexSuffix)
	return err == nil && size%pageBytes != 0
}

func checkSegment(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	_, end, err := lastRecord(file)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if info.Size()-end >= chunkHeaderBytes && wasClosed(path, info.Size()) {
		return fmt.Errorf("%s: the last log record is damaged", path)
	}
	return nil
}

// tan's log files use the LevelDB format. A file is a sequence of blocks, a block contains chunks,
// and a record spans one or more chunks. Chunks do not cross blocks. A chunk header holds a
// checksum (4 bytes) of the type and payload, the payload length (2) and the type (1). If no header
// fits, the rest of the block is zeros.
const (
	blockBytes       = 32 << 10
	chunkHeaderBytes = 7

	chunkFull   = 1
	chunkFirst  = 2
	chunkMiddle = 3
	chunkLast   = 4
)

var errDamagedSegment = errors.New("a damaged log record is followed by intact records")

// lastRecord returns the extent of the last intact record. It fails if records follow a corrupt one.
func lastRecord(r io.Reader) (start, end int64, _ error) {
	var (
		in     = bufio.NewReaderSize(r, 1<<20)
		block  = make([]byte, blockBytes)
		inside bool // the previous chunk began or continued a record
		broken bool // a chunk after end is corrupt
	)
	for base := int64(0); ; base += blockBytes {
		n, err := io.ReadFull(in, block)
		if err != nil && err != io.ErrUnexpectedEOF {
			if err == io.EOF {
				return start, end, nil
			}
			return 0, 0, err
		}
		for at := 0; at+chunkHeaderBytes <= n; {
			kind, next, whole := chunkAt(block[:n], at)
			switch {
			case !whole:
				broken = true
				if next == 0 {
					next = resume(block[:n], at)
				}
			case broken:
				if kind == chunkFull || kind == chunkFirst {
					return 0, 0, errDamagedSegment
				}
			case inside == (kind == chunkFull || kind == chunkFirst):
				broken = true
			default:
				inside = kind == chunkFirst || kind == chunkMiddle
				if !inside {
					start, end = end, base+int64(next)
				}
			}
			at = next
		}
	}
}

// chunkAt returns the type of the chunk at an offset in block, the offset of the next chunk (0 if
// unknown), and whether the checksum matches.
func chunkAt(block []byte, at int) (kind byte, next int, whole bool) {
	header := block[at : at+chunkHeaderBytes]
	sum, length := binary.LittleEndian.Uint32(header), int(binary.LittleEndian.Uint16(header[4:]))
	kind = header[6]
	next = at + chunkHeaderBytes + length
	if kind < chunkFull || kind > chunkLast || next > len(block) {
		return kind, 0, false
	}
	return kind, next, sum == uint32(xxhash.Sum64(block[at+6:next]))
}

// resume returns the offset of the next readable chunk after at, or len(block). A torn record's
// client data may itself look like chunks, so a chunk counts only if intact chunks follow it to the
// end of the written data.
func resume(block []byte, at int) int {
	for at++; at+chunkHeaderBytes <= len(block); at++ {
		if kind := block[at+6]; (kind == chunkFull || kind == chunkFirst) && leadsOn(block, at) {
			return at
		}
	}
	return len(block)
}

// leadsOn reports whether intact chunks extend from at to the end of the block or to zeros.
func leadsOn(block []byte, at int) bool {
	for at+chunkHeaderBytes <= len(block) && [chunkHeaderBytes]byte(block[at:]) != [chunkHeaderBytes]byte{} {
		_, next, whole := chunkAt(block, at)
		if !whole {
			return false
		}
		at = next
	}
	return true
}
