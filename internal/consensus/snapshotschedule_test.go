package consensus

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lni/vfs"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

func TestWhenASnapshotIsDue(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		every   uint64 // configured
		size    uint64 // of the last snapshot
		state   uint64 // its size before compression
		entries uint64 // since then
		bytes   uint64 // of each
		due     bool
	}{
		"few small entries":                      {entries: 20_000, bytes: 100},
		"many small entries":                     {entries: 20_001, bytes: 100, due: true},
		"few large entries":                      {entries: 63, bytes: mib},
		"64 MiB of large entries":                {entries: 64, bytes: mib, due: true},
		"less log than a large state":            {entries: 900, bytes: mib, size: 1 << 30},
		"as much log as a large state":           {entries: 1024, bytes: mib, size: 1 << 30, due: true},
		"a large state and small entries":        {entries: 300_000, bytes: 100, size: 1 << 30},
		"a large state and many small entries":   {entries: 320_001, bytes: 100, size: 1 << 30, due: true},
		"a compressible state and small entries": {entries: 300_000, bytes: 100, size: mib, state: 1 << 30},
		"a compressible state and large entries": {entries: 64, bytes: mib, size: mib, state: 1 << 30, due: true},
		"a configured number":                    {every: 50, entries: 51, bytes: 100, size: 1 << 30, due: true},
		"not yet the configured number":          {every: 50, entries: 50, bytes: 100},
		"bytes before the configured number":     {every: 1_000_000, entries: 64, bytes: mib, due: true},
		"a number for which the log is too big":  {every: 1_000_000, entries: 900_000, bytes: 100, due: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := snapshotSchedule{every: c.every, wake: make(chan struct{}, 1)}
			s.recover(1000, c.size, c.state)
			for i := range c.entries {
				s.apply(1001+i, c.bytes, 0)
			}
			if got := s.due(); got != c.due || c.due && len(s.wake) == 0 {
				t.Errorf("due: %v, want %v", got, c.due)
			}
		})
	}
}

func TestSnapshotScheduleWeighsReplay(t *testing.T) {
	for name, c := range map[string]struct {
		took, work time.Duration // of the last snapshot, and of the log since then
		due        bool
	}{
		"ordinary writes, slow CPU":  {work: 7 * time.Second},
		"much work":                  {work: 8 * time.Second, due: true},
		"little for a slow snapshot": {took: 10 * time.Second, work: 39 * time.Second},
		"much for a slow snapshot":   {took: 10 * time.Second, work: 40 * time.Second, due: true},
	} {
		s := snapshotSchedule{wake: make(chan struct{}, 1)}
		s.apply(1, 0, time.Hour)
		<-s.wake
		s.measure(c.took)
		s.recover(2, 0, 0)
		s.apply(3, snapshotBytesMin-1, c.work)
		if woken := len(s.wake) > 0; s.due() != c.due || woken != c.due {
			t.Errorf("%s: due = %t, woken = %t; want %t", name, s.due(), woken, c.due)
		}
	}
}

func TestSnapshotFollowsReplayTime(t *testing.T) {
	for name, c := range map[string]struct {
		configure func(*Config)
		want      uint64
	}{
		"default":       {func(*Config) {}, 1},
		"quick replay":  {func(c *Config) { c.ReplayTime = func() time.Duration { return time.Millisecond } }, 0},
		"replay needed": {func(c *Config) { c.NeedsReplay = func() bool { return true } }, 0},
	} {
		runVirtually(t, name, func(t *testing.T) {
			n := newNode(t, 1, freeAddrs(t, 1))
			c.configure(&n.cfg)
			copyOnce := sync.OnceFunc(func() { time.Sleep(replayWorkMin) }) // Submit resends meanwhile
			n.startWith(t, func(entries []Entry) {
				if len(entries) > 0 && string(entries[0].Cmd) == "copy" {
					copyOnce()
				}
			})
			submit(t, n, "copy")
			time.Sleep(10 * snapshotCheckEvery) // virtual
			if got := n.log.stats.snapshotsCreated.Get(); got != c.want {
				t.Errorf("%d snapshots, want %d", got, c.want)
			}
		})
	}
}

func TestSnapshotAnnouncesCompaction(t *testing.T) {
	runVirtually(t, "one server", func(t *testing.T) {
		n := newNode(t, 1, freeAddrs(t, 1))
		var announced atomic.Bool
		n.cfg.SnapshotEntries = 10
		n.cfg.NeedsReplay = func() bool { return true }
		n.cfg.BeforeCompaction = func() { announced.Store(true) }
		n.startWith(t, func([]Entry) {})
		for range n.cfg.SnapshotEntries {
			submit(t, n, "write")
		}
		waitFor(t, "a snapshot", func() bool { return n.log.stats.snapshotsCreated.Get() > 0 })
		if !announced.Load() {
			t.Error("BeforeCompaction was not called")
		}
	})
}

// What stays in the log for followers that are behind is bounded by bytes, too.
func TestLittleOfTheLogStaysBeforeASnapshot(t *testing.T) {
	for _, c := range []struct{ bytes, least, most uint64 }{{100, 5000, 5000}, {1 << 20, 14, 16}, {16 << 20, 1, 1}} {
		var s snapshotSchedule
		for i := range uint64(21_000) {
			s.apply(i+1, c.bytes, 0)
		}
		if got := s.overhead(); got < c.least || got > c.most {
			t.Errorf("entries of %d bytes: %d stay, want %d to %d", c.bytes, got, c.least, c.most)
		}
	}
}

// forgetful has the last command only, as a node that is set again and again.
type forgetful struct{ *ledger }

func (f forgetful) Apply(entries []Entry) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.commands = []string{string(bytes.Clone(entries[len(entries)-1].Cmd))}
}

func TestLargeEntriesDoNotFillTheDisk(t *testing.T) {
	testkit.SkipSlow(t)
	virtually(t, func(t *testing.T) {
		n := newNode(t, 1, freeAddrs(t, 1))
		n.machine = newLedger()
		log, err := Open(n.cfg, forgetful{n.machine})
		if err != nil {
			t.Fatal(err)
		}
		n.log = log
		value := strings.Repeat("v", 4<<20)
		first := ""
		for range 2 * snapshotBytesMin / len(value) {
			submit(t, n, value)
			if first == "" {
				first = segmentsOf(t, n)[0]
			}
		}
		waitFor(t, "the removal of the first log file", func() bool {
			submit(t, n, value)
			return !slices.Contains(segmentsOf(t, n), first)
		})
	})
}

func segmentsOf(t testing.TB, n *node) (found []string) {
	t.Helper()
	for _, depth := range []string{"*/*/*/*", "*/*/*/*/*"} {
		files, err := filepath.Glob(filepath.Join(n.cfg.raftDir(), depth+".log"))
		if err != nil {
			t.Fatal(err)
		}
		found = append(found, files...)
	}
	if len(found) == 0 {
		t.Fatal("no log files")
	}
	return found
}

// A disk that is nearly full gets the room back that the log has taken for what is gone, also after a restart.
func TestANearlyFullDiskMakesTheLogShorter(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := newNode(t, 1, freeAddrs(t, 1))
		n.start(t)
		for range 3 {
			submit(t, n, strings.Repeat("x", 1<<20))
		}
		n.stop(t)
		first := segmentsOf(t, n)[0]
		var low atomic.Bool
		n.cfg.DiskLow = low.Load
		n.start(t)
		submit(t, n, "a")
		if !slices.Contains(segmentsOf(t, n), first) {
			t.Fatal("the log was made shorter although there is room")
		}
		low.Store(true)
		waitFor(t, "the removal of the old log file", func() bool { return !slices.Contains(segmentsOf(t, n), first) })
		if room := n.log.cfg.replaceableBytes(); room >= snapshotGainMin {
			t.Errorf("another snapshot would still make room for %d bytes", room)
		}
	})
}

func TestSnapshotsThatDoNotHelpBecomeRare(t *testing.T) {
	var b backoff
	if !b.due(100) {
		t.Error("the first one has to wait")
	}
	for _, want := range []time.Duration{2, 4, 8, 16, 32, 64, 128, 256, 300, 300} {
		if b.later(100); b.pause != want*time.Second || b.due(100) {
			t.Errorf("the next one comes after %v, want %v s", b.pause, int(want))
		}
	}
	if !b.due(49) {
		t.Error("it waits although most of the state is gone")
	}
}

// smallDisk has no room for snapshots while it is full; the log's file was reserved before.
type smallDisk struct {
	disk.OSFS
	full atomic.Bool
}

type smallFile struct {
	vfs.File
	disk  *smallDisk
	begun bool // the first write is the header's place, which may still fit
}

func (d *smallDisk) Create(name string) (vfs.File, error) {
	f, err := d.OSFS.Create(name)
	if err != nil || !strings.HasSuffix(name, ".gbsnap") {
		return f, err
	}
	return &smallFile{File: f, disk: d}, nil
}

func (f *smallFile) Write(p []byte) (int, error) {
	if f.begun && f.disk.full.Load() {
		return 0, &os.PathError{Op: "write", Path: "snapshot", Err: syscall.ENOSPC}
	}
	f.begun = true
	return f.File.Write(p)
}

func TestASnapshotThatDoesNotFitIsTriedAgain(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := newNode(t, 1, freeAddrs(t, 1))
		files := &smallDisk{OSFS: disk.NewOSFS()}
		files.full.Store(true)
		n.cfg.fileSystem, n.cfg.SnapshotEntries = files, 5
		n.start(t)
		for i := range 20 {
			submit(t, n, string(rune('a'+i)))
		}
		waitFor(t, "a snapshot that fails", func() bool { return n.log.stats.snapshotsFailed.Get() > 0 })
		submit(t, n, "the log goes on")
		if !strings.Contains(n.lines.String(), "no space left on device") {
			t.Error("the log does not say why")
		}
		if left, err := filepath.Glob(filepath.Join(n.cfg.raftDir(), "*/*/*/*/*"+".generating")); err != nil || len(left) > 0 {
			t.Errorf("left behind: %q, %v", left, err)
		}
		files.full.Store(false)
		waitFor(t, "a snapshot", func() bool { return n.log.stats.snapshotsCreated.Get() > 0 })
	})
}
