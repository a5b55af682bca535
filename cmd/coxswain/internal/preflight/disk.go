package preflight

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const (
	// The disk measurement stops after syncs fsyncs or after syncsFor, whichever comes first.
	syncs    = 100
	syncsFor = time.Second
	// syncSlow is the median fsync time above which clients notice the disk in write latency. An
	// SSD takes under 1 ms, and a hard disk about 10 ms.
	syncSlow = 5 * time.Millisecond
	// recordBytes is the size of each synced write, which matches a small log write.
	recordBytes = 4096
)

// Existing returns dir or its nearest existing ancestor. The data directory may not exist before
// the first start.
func Existing(dir string) string {
	for {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return dir
		}
		dir = filepath.Dir(dir)
	}
}

// Directory checks that dir is writable or can be created, and measures its disk's fsync latency.
func Directory(dir string) []Finding {
	at := Existing(dir)
	if info, err := os.Stat(at); err != nil {
		return []Finding{New("data directory", Problem, "%v", err)}
	} else if !info.IsDir() {
		return []Finding{New("data directory", Problem, "%s is not a directory", at)}
	}
	median, slowest, err := syncTimes(at)
	if err != nil {
		return []Finding{New("data directory", Problem, "%v: give the user who runs the server a directory of its own, or another --data-dir", err)}
	}
	there := dir + " can be written to"
	if at != dir {
		there = dir + " can be created"
	}
	speed := New("disk speed", OK, "a sync takes %v, the slowest took %v", median, slowest)
	if median > syncSlow {
		speed.Result = Warning
		speed.Text += ", and each write waits for one: use an SSD, which nothing else keeps busy"
	}
	return []Finding{New("data directory", OK, "%s", there), speed}
}

// syncTimes measures how long it takes to append a record to a file in dir and to sync it.
func syncTimes(dir string) (median, slowest time.Duration, err error) {
	file, err := os.CreateTemp(dir, ".coxswain-check-")
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	var times []time.Duration
	record := make([]byte, recordBytes)
	for begin := time.Now(); len(times) < syncs && time.Since(begin) < syncsFor; {
		start := time.Now()
		if _, err := file.Write(record); err != nil {
			return 0, 0, err
		}
		if err := file.Sync(); err != nil {
			return 0, 0, err
		}
		times = append(times, time.Since(start).Round(10*time.Microsecond))
	}
	slices.Sort(times)
	return times[len(times)/2], times[len(times)-1], nil
}

// Space compares the free space of the disk with the watermark below which the cluster refuses writes.
func Space(free, watermark uint64) Finding {
	const mib = 1 << 20
	text := fmt.Sprintf("%d MiB are free, and the cluster refuses writes below %d MiB (--disk-watermark)", free/mib, watermark/mib)
	switch {
	case free < watermark:
		return New("disk space", Problem, "%s: free disk space", text)
	case free < 2*watermark:
		return New("disk space", Warning, "%s: free disk space soon", text)
	}
	return New("disk space", OK, "%s", text)
}
