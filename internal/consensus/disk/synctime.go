package disk

import (
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/histogram"
	"github.com/coxswain-io/coxswain/internal/consensus/internal/timing"
)

// syncTimes measures how long the log takes to make a record durable. The time of a sync includes
// the writes before it, because on a frozen or throttled file system it is the writes that block.
// It is safe for concurrent use.
type syncTimes struct {
	all histogram.Histogram // duration of each sync, excluding its writes

	mu sync.Mutex
	// guarded by mu
	recent    timing.Median
	completed uint64        // syncs completed since startup
	count     int           // syncs completed since the last call to mean
	total     time.Duration // total duration of the syncs in count
	writing   time.Duration // time spent in writes since the last sync
	running   int           // writes and syncs under way
	since     time.Time     // when the running operations began, moved back by s.writing
}

// begin records the start of a write or sync. The caller passes its result to endWrite or endSync.
func (s *syncTimes) begin() time.Time {
	began := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running++
	if s.running == 1 {
		s.since = began.Add(-s.writing)
	}
	return began
}

func (s *syncTimes) endWrite(began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running--
	s.writing += time.Since(began)
}

func (s *syncTimes) endSync(began time.Time) {
	took := time.Since(began)
	s.all.Add(took)
	s.mu.Lock()
	defer s.mu.Unlock()
	took += s.writing
	s.writing = 0
	s.running--
	s.count++
	s.completed++
	s.recent.Add(took)
	s.total += took
}

// mean returns the mean sync time since the last call, or 0 if there was no sync. If a sync in
// progress has already taken longer than that, mean returns its duration so far.
func (s *syncTimes) mean(now time.Time) (mean time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.count > 0 {
		mean = s.total / time.Duration(s.count)
	}
	if s.running > 0 {
		mean = max(mean, now.Sub(s.since))
	}
	s.count, s.total = 0, 0
	return mean
}

// MeanSync returns the mean log sync time since the last call, or 0 if there was no sync.
func (fs *RaftFS) MeanSync(now time.Time) time.Duration { return fs.syncs.mean(now) }

// Syncs returns the histogram of log sync times since startup.
func (fs *RaftFS) Syncs() *histogram.Histogram { return &fs.syncs.all }

// RecentSyncs describes the current speed of the log's disk.
type RecentSyncs struct {
	Median  time.Duration // median of the last few completed syncs
	Running time.Duration // age of the sync in progress, or 0
	Count   uint64        // syncs completed since the start
}

// Expected returns the time to allow for the next sync.
func (r RecentSyncs) Expected() time.Duration { return max(r.Median, r.Running) }

// RecentSyncs returns the current speed of the log's disk. It never waits for the disk.
func (fs *RaftFS) RecentSyncs(now time.Time) RecentSyncs {
	s := &fs.syncs
	s.mu.Lock()
	defer s.mu.Unlock()
	r := RecentSyncs{Median: s.recent.Value(), Count: s.completed}
	if s.running > 0 {
		r.Running = now.Sub(s.since)
	}
	return r
}
