package disk

import (
	"errors"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/lni/vfs"
	"github.com/rs/zerolog"
)

// RaftFS is Dragonboat's file system. It creates tan's log files as [segment]s and the files of
// unfinished snapshots as [unfinishedFile]s, and passes everything else through. It is safe for
// concurrent use.
type RaftFS struct {
	FileSystem
	log            zerolog.Logger
	snapshotFailed func(error)                      // may be nil
	needsSpare     func(dir string) bool            // replaced by tests
	freeDisk       func(dir string) (uint64, error) // replaced by tests

	mu   sync.Mutex
	open map[string]*segment // segments open for writing, by path; guarded by mu

	unreserved sync.Once   // warns that the file system cannot reserve disk space
	spending   atomic.Bool // the spare file is being used up, and that has been logged
	syncs      syncTimes
}

// NewRaftFS wraps files for Dragonboat. snapshotFailed, if not nil, is called when a snapshot
// cannot be written.
func NewRaftFS(files FileSystem, log zerolog.Logger, snapshotFailed func(error)) *RaftFS {
	return &RaftFS{FileSystem: files, log: log, snapshotFailed: snapshotFailed, needsSpare: needsSpare, freeDisk: Free, open: make(map[string]*segment)}
}

// Create implements vfs.FS.
func (fs *RaftFS) Create(name string) (vfs.File, error) {
	if isUnfinishedSnapshot(filepath.Dir(name)) {
		return fs.createUnfinished(name)
	}
	if !isSegment(name) {
		return fs.FileSystem.Create(name)
	}
	file, err := fs.FileSystem.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o666)
	if err != nil {
		return nil, err
	}
	s := &segment{File: file, fs: fs, spare: fs.needsSpare(filepath.Dir(name))}
	if s.spare {
		fs.keepSpare(filepath.Dir(name))
	} else if err := fs.reserve(file); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.open[name] = s
	return s, nil
}

// reserve allocates space for a whole segment, so that the log stays writable if other programs
// fill the disk. It takes at most half of the free space, because the log must start before it can
// be compacted.
func (fs *RaftFS) reserve(file File) error {
	dir := filepath.Dir(file.Name())
	if reservesInVain(dir) {
		fs.warnUnreserved(dir)
	}
	space := int64(segmentBytes)
	if free, err := fs.freeDisk(dir); err == nil {
		space = int64(min(uint64(space), free/2))
	}
	for ; space >= segmentZeros; space /= 2 {
		err := file.Reserve(space)
		if errors.Is(err, errors.ErrUnsupported) {
			fs.warnUnreserved(dir)
			return nil
		}
		if err == nil || !isFull(err) {
			return err
		}
		// Release any partial allocation, which some file systems keep after a failure, and then
		// try half the size.
		if err := file.Truncate(0); err != nil {
			return err
		}
	}
	return nil
}

func (fs *RaftFS) warnUnreserved(dir string) {
	fs.unreserved.Do(func() {
		fs.log.Warn().Str("dir", dir).Msg("this file system cannot reserve disk space for the log: when the disk is full the server stops; " +
			"do not let other programs fill it")
	})
}

// Open implements vfs.FS. For an active segment it hides the zeros after the records.
func (fs *RaftFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	fs.mu.Lock()
	s := fs.open[name]
	fs.mu.Unlock()
	written := int64(math.MaxInt64)
	if s != nil {
		written = s.written.Load()
	}
	file, err := fs.FileSystem.Open(name, opts...)
	if err != nil || s == nil {
		return file, err
	}
	return segmentReader{File: file, written: io.NewSectionReader(file, 0, written)}, nil
}

// RemoveAll implements vfs.FS. It removes a segment together with its marker, and snapshots with
// [RaftFS.removeSnapshot].
func (fs *RaftFS) RemoveAll(name string) error {
	if snapshotDirName.MatchString(filepath.Base(name)) {
		return fs.removeSnapshot(name)
	}
	err := fs.FileSystem.RemoveAll(name)
	if err == nil && isSegment(name) {
		err = fs.FileSystem.RemoveAll(markOf(name))
	}
	return err
}

// CheckSegments returns an error if a segment that is being written is no longer at its path.
// Writes and syncs of a deleted file succeed, but a restart would not find them.
func (fs *RaftFS) CheckSegments() error {
	fs.mu.Lock()
	open := maps.Clone(fs.open)
	fs.mu.Unlock()
	for name, s := range open {
		err := s.checkLinked()
		fs.mu.Lock()
		// Ignore the error if the segment has been closed meanwhile, because compaction may then
		// have deleted it.
		active := fs.open[name] == s
		fs.mu.Unlock()
		if err != nil && active {
			return err
		}
	}
	return nil
}

func (fs *RaftFS) forget(s *segment) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	delete(fs.open, s.Name())
}
