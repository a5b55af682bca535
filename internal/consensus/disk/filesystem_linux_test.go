package disk

import (
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// roomOf is the disk space that a file takes.
func roomOf(t testing.TB, path string) int64 {
	t.Helper()
	var stat syscall.Stat_t
	if err := syscall.Stat(path, &stat); err != nil {
		t.Fatal(err)
	}
	return stat.Blocks * 512
}

func TestASegmentReservesItsRoom(t *testing.T) {
	files := newRaftFS(NewOSFS())
	files.needsSpare = func(string) bool { return false }
	s := newStore(t, files)
	defer s.close()
	if got := roomOf(t, newestSegment(t, s.dir)); got < segmentBytes {
		t.Errorf("%d bytes are reserved, want %d", got, segmentBytes)
	}
}

// Operators watch how much a process writes, and limits on it count the same figure.
func TestARecordCountsAsFewBytesWritten(t *testing.T) {
	runtime.LockOSThread() // the figure is that of the thread
	defer runtime.UnlockOSThread()
	segment, err := newRaftFS(NewOSFS()).Create(filepath.Join(t.TempDir(), "000001"+segmentSuffix))
	if err != nil {
		t.Fatal(err)
	}
	defer segment.Close()
	const records = 1000
	record := make([]byte, 1000)
	before := writtenByThread(t)
	for range records {
		if _, err := segment.Write(record); err != nil {
			t.Fatal(err)
		}
		if err := segment.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	if got := (writtenByThread(t) - before) / records; got > 3*pageBytes {
		t.Errorf("a record of %d bytes counts as %d bytes written, want at most %d", len(record), got, 3*pageBytes)
	}
}

// writtenByThread is what Linux counts as written to a disk by this thread.
func writtenByThread(t *testing.T) int {
	t.Helper()
	counts, err := os.ReadFile("/proc/thread-self/io")
	if err != nil {
		t.Skip("the kernel does not count what a thread writes:", err)
	}
	_, after, _ := strings.Cut(string(counts), "\nwrite_bytes: ")
	line, _, _ := strings.Cut(after, "\n")
	n, err := strconv.Atoi(line)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Every start reserves a log file. If it is killed before the first record, the next one gives the room back.
func TestAStartThatWasKilledLeavesNoReservedRoom(t *testing.T) {
	path := filepath.Join(t.TempDir(), "000001"+segmentSuffix)
	file, err := NewOSFS().OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := file.Reserve(segmentBytes); err != nil {
		t.Fatal(err)
	}
	if err := cutSegments(filepath.Dir(path), NewOSFS()); err != nil {
		t.Fatal(err)
	}
	if got := roomOf(t, path); got > pageBytes {
		t.Errorf("%d bytes are still taken", got)
	}
}

func TestFreeSpace(t *testing.T) {
	for name, c := range map[string]struct {
		stat unix.Statfs_t
		want uint64
	}{
		"is counted in fragments":                {unix.Statfs_t{Blocks: 9, Bavail: 3, Bsize: 1 << 20, Frsize: 4096}, 3 * 4096},
		"is counted in blocks without fragments": {unix.Statfs_t{Blocks: 9, Bavail: 3, Bsize: 4096}, 3 * 4096},
		"is none on a full disk":                 {unix.Statfs_t{Blocks: 9, Bsize: 4096}, 0},
		"has no limit where a disk has no size":  {unix.Statfs_t{Bsize: 4096}, math.MaxInt64},
	} {
		t.Run(name, func(t *testing.T) {
			if got := freeBytes(&c.stat); got != c.want {
				t.Errorf("%d bytes are free, want %d", got, c.want)
			}
		})
	}
}
