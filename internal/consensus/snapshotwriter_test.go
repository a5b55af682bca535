package consensus

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// pacedWrites lets a machine that works for the given time before each of three writes write a snapshot, and returns how long that takes.
// One request arrives before each of the first writes.
func pacedWrites(t *testing.T, work time.Duration, ratio float64, requests uint64, stop chan struct{}) time.Duration {
	t.Helper()
	var out bytes.Buffer
	start := time.Now()
	var served uint64
	w := &pacedWriter{Writer: &out, stop: stop, ratio: func() float64 { return ratio }, activity: func() uint64 { return served }, worked: start}
	for range 3 {
		time.Sleep(work)
		served = min(served+1, requests)
		if n, err := w.Write([]byte("nodes")); n != 5 || err != nil {
			t.Errorf("%d, %v", n, err)
		}
	}
	if out.String() != "nodesnodesnodes" {
		t.Errorf("written: %q", out.String())
	}
	return time.Since(start)
}

func TestASnapshotLeavesTimeForClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stopped := make(chan struct{})
		close(stopped)
		for name, c := range map[string]struct {
			work     time.Duration
			ratio    float64
			requests uint64
			stop     chan struct{}
			want     time.Duration
		}{
			"at leisure":             {work: 10 * time.Millisecond, ratio: 5, requests: 3, want: 180 * time.Millisecond},
			"a slow disk":            {work: time.Minute, ratio: 5, requests: 3, want: 3 * (time.Minute + snapshotPauseMax)},
			"after the last request": {work: 10 * time.Millisecond, ratio: 5, requests: 1, want: 80 * time.Millisecond},
			"needed soon":            {work: 10 * time.Millisecond, ratio: 0.5, requests: 3, want: 45 * time.Millisecond},
			"late":                   {work: 10 * time.Millisecond, requests: 3, want: 30 * time.Millisecond},
			"when the server stops":  {work: 10 * time.Millisecond, ratio: 5, requests: 3, stop: stopped, want: 30 * time.Millisecond},
		} {
			if took := pacedWrites(t, c.work, c.ratio, c.requests, c.stop); took != c.want {
				t.Errorf("%s: %v, want %v", name, took, c.want)
			}
		}
	})
}

func TestPacedWriterIgnoresLockWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writes, work, wait = 3, time.Millisecond, 20 * time.Millisecond
		var waited time.Duration
		start := time.Now()
		w := &pacedWriter{
			Writer: io.Discard, worked: start,
			ratio:    func() float64 { return 5 },
			activity: func() uint64 { return uint64(waited) },
			lockWait: func() time.Duration { return waited },
		}
		for range writes {
			time.Sleep(wait + work)
			waited += wait
			if _, err := w.Write(nil); err != nil {
				t.Fatal(err)
			}
		}
		if w.total != writes*work {
			t.Errorf("working time = %v, want %v", w.total, writes*work)
		}
		if took, want := time.Since(start), writes*(wait+6*work); took != want {
			t.Errorf("the writes took %v, want %v", took, want)
		}
	})
}

func TestSnapshotUrgencyGrowsWithLog(t *testing.T) {
	for name, c := range map[string]struct {
		overdue        uint64 // bytes, when the snapshot begins
		entries, bytes uint64
		work           time.Duration // of each entry
		want           float64
	}{
		"nothing":                {},
		"after a long replay":    {overdue: snapshotBytesMin / 2, want: 1},
		"an eighth of the bytes": {entries: 8, bytes: 1 << 20, want: 0.25},
		"half of the bytes":      {entries: 32, bytes: 1 << 20, want: 1},
		"all of the bytes":       {entries: 64, bytes: 1 << 20, want: 1},
		"some copies":            {entries: 5, bytes: 50, work: replayWorkMin / 10, want: 0.5},
		"many copies":            {entries: 20, bytes: 50, work: replayWorkMin / 10, want: 1},
		"some small entries":     {entries: lateEntries * snapshotEntriesDefault / 2, bytes: 1, want: 0.5},
		"many small entries":     {entries: lateEntries * snapshotEntriesDefault, bytes: 1, want: 1},
	} {
		var s snapshotSchedule
		s.apply(1, snapshotBytesMin+c.overdue, 0)
		s.capture()
		for i := range c.entries {
			s.apply(2+i, c.bytes, c.work)
		}
		if got := s.urgency(); got != c.want {
			t.Errorf("%s: urgency = %v, want %v", name, got, c.want)
		}
	}
}

func TestSnapshotDueByEntriesIsLateAfterHalfTheBytes(t *testing.T) {
	var s snapshotSchedule
	s.apply(snapshotEntriesDefault+1, 1, 0)
	s.capture()
	s.apply(snapshotEntriesDefault+2, snapshotBytesMin/2, 0)
	if s.urgency() != 1 {
		t.Error("the snapshot is still throttled")
	}
}
