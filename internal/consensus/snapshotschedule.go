package consensus

import (
	"slices"
	"sync"
	"time"
)

// snapshotSchedule triggers a snapshot when the log has grown by the previous snapshot's size, so
// snapshots cost no more than the log. It also triggers one when a replay would take long. It is
// safe for concurrent use.
type snapshotSchedule struct {
	wake chan struct{} // signaled when a snapshot is due
	// every is the configured number of entries between snapshots, or 0 for automatic.
	every uint64

	mu       sync.Mutex // guards all below
	applied  position
	captured position // position of the snapshot in progress
	newest   position // position of the latest complete snapshot
	// recent holds samples of applied that cover the last retainedIntervals snapshot intervals. An
	// interval is the log growth that makes a snapshot due; see bytesBetween.
	recent  []position
	trimmed uint64 // index of the oldest sample in recent, once older ones have been dropped
	size    uint64 // file size of the latest snapshot
	state   uint64 // Config.StateBytes at the latest snapshot
	failure error  // why the snapshot in progress failed

	took time.Duration // time to write or load the latest snapshot, excluding pauses and lock waits
}

type position struct {
	index uint64
	bytes uint64        // total size of the entries applied since startup
	work  time.Duration // total time that replaying them would take
}

// apply records the last index, total size and replay time of newly applied entries.
func (s *snapshotSchedule) apply(index, bytes uint64, work time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applied = position{index, s.applied.bytes + bytes, s.applied.work + work}
	if last := len(s.recent) - 1; last < 0 || s.applied.bytes-s.recent[last].bytes >= s.bytesBetween()/64 {
		s.recent = append(s.recent, s.applied)
	}
	for s.applied.bytes-s.recent[0].bytes > retainedIntervals*s.bytesBetween() {
		s.recent = s.recent[1:]
		s.trimmed = s.recent[0].index
	}
	if s.dueLocked() {
		trySend(s.wake, struct{}{})
	}
}

func (s *snapshotSchedule) due() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dueLocked()
}

func (s *snapshotSchedule) dueLocked() bool {
	return s.applied.index-s.newest.index > s.entriesBetween() ||
		s.grown() >= s.bytesBetween() ||
		s.applied.work-s.newest.work >= s.workBetween()
}

// grown returns the bytes that the log has gained since the latest snapshot.
func (s *snapshotSchedule) grown() uint64 { return s.applied.bytes - s.newest.bytes }

// urgency returns how urgent it is to finish the snapshot in progress, from 0 to 1. It rises as the
// log grows. At 1, the snapshot is no longer throttled.
func (s *snapshotSchedule) urgency() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	// Measure the log growth since this snapshot began, or since it became due if that is more. It
	// may have begun late because a crash interrupted an earlier attempt.
	overdue := s.grown() - min(s.grown(), s.bytesBetween())
	bytes := max(s.applied.bytes-s.captured.bytes, overdue)
	byBytes := float64(bytes) / float64(s.bytesBetween()/2)
	byEntries := float64(s.applied.index-s.captured.index) / (lateEntries * float64(s.entriesBetween()))
	byWork := float64(s.applied.work-s.captured.work) / float64(s.workBetween())
	return min(max(byBytes, byEntries, byWork), 1)
}

// workBetween returns the replay time after which a snapshot is due.
func (s *snapshotSchedule) workBetween() time.Duration {
	return max(replayWorkMin, replayWorkPerSnapshot*s.took)
}

func (s *snapshotSchedule) bytesBetween() uint64 { return max(snapshotBytesMin, s.size) }

// entriesBetween returns the number of entries after which a snapshot is due. It grows with the
// uncompressed state size, because the file size understates the work of writing a snapshot.
func (s *snapshotSchedule) entriesBetween() uint64 {
	if s.every > 0 {
		return s.every
	}
	return snapshotEntriesDefault * (max(s.bytesBetween(), s.state) / snapshotBytesMin)
}

// overhead returns how many entries to keep in the log below a snapshot's index, so that a briefly
// disconnected follower can catch up without a snapshot. That is at most a quarter of what the log
// gains between two snapshots.
func (s *snapshotSchedule) overhead() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.recent, func(p position) bool { return s.applied.bytes-p.bytes <= s.bytesBetween()/4 })
	if i < 0 {
		return 1
	}
	return max(1, min(s.entriesBetween()/4, s.applied.index-s.recent[i].index))
}

// held returns the log index beyond which the log must not be compacted because a lagging follower
// still needs those entries. It returns 0 if keeping the last overhead entries is enough. positions
// holds the index that each follower has reached. Followers that are more than retainedIntervals
// snapshot intervals behind are ignored.
func (s *snapshotSchedule) held(positions []uint64, overhead uint64) (index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range positions {
		if p >= s.trimmed && p+overhead < s.applied.index && (index == 0 || p < index) {
			index = p
		}
	}
	return index
}

func (s *snapshotSchedule) capture() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.captured, s.failure = s.applied, nil
}

// measure records how long it took to write or load a snapshot, excluding pauses.
func (s *snapshotSchedule) measure(took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.took = took
}

// finish records a completed snapshot file of size bytes.
func (s *snapshotSchedule) finish(size, state uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.newest, s.size, s.state = s.captured, size, state
}

// recover records that a snapshot was loaded.
func (s *snapshotSchedule) recover(index, size, state uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applied.index = max(s.applied.index, index)
	s.newest, s.size, s.state = position{index, s.applied.bytes, s.applied.work}, size, state
}

// cost estimates the file size of a snapshot of state bytes, assuming that it compresses as well as
// the previous one.
func (s *snapshotSchedule) cost(state uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state < snapshotGainMin {
		return state
	}
	return uint64(float64(state) * float64(s.size) / float64(s.state))
}

func (s *snapshotSchedule) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure == nil {
		s.failure = err
	}
}

// takeFailure returns and clears the error recorded by fail, if any.
func (s *snapshotSchedule) takeFailure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.failure
	s.failure = nil
	return err
}
