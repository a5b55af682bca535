package proposer

import (
	"math"
	"time"
)

const (
	// inFlightBytesMax is the most bytes of entries that may be in flight. It equals the leader's
	// flow control window for one follower.
	inFlightBytesMax = 8 << 20
	// backlogMax is roughly how long the bytes in flight may take to commit. It is well below the
	// duration of the server's lease, because a lease renewal has to wait behind those bytes.
	backlogMax = time.Second
)

// byteWindow limits the bytes in flight to what the log has recently committed. Like TCP's slow
// start it doubles with each round trip, but on a low-bandwidth link it stays at one batch.
type byteWindow struct {
	committed float64 // recently committed bytes; decays exponentially over backlogMax
	at        time.Time
}

func (w *byteWindow) recent(now time.Time) float64 {
	return w.committed * math.Exp(-float64(now.Sub(w.at))/float64(backlogMax))
}

func (w *byteWindow) commit(now time.Time, bytes int) {
	w.committed, w.at = w.recent(now)+float64(bytes), now
}

func (w *byteWindow) limit(now time.Time) int {
	return int(min(BatchBytesMax+w.recent(now), inFlightBytesMax))
}

const (
	// loopWrites is the number of writes that a loopDetector averages over.
	loopWrites = 32
	// The load counts as closed-loop once more than the fraction loopEnter of the writes promptly
	// follow a reply. It stops counting as such when the fraction drops to loopLeave.
	loopEnter, loopLeave = 0.85, 0.5
	// A server with at least busyWrites pending writes counts as busy.
	busyWrites = 8
)

// loopDetector distinguishes closed-loop writers, which write again right after each reply, from
// writes that arrive independently.
type loopDetector struct {
	share  float64 // fraction of recent writes that promptly followed a reply
	closed bool
}

// promptWithin returns how soon after a reply a write must arrive to count as a reaction to it.
// commit is the duration of a commit. A busy server allows more time, because its clients wait for
// the CPU and because it gains more from batching.
func promptWithin(commit time.Duration, pendingWrites int) time.Duration {
	if pendingWrites >= busyWrites {
		return 2 * commit
	}
	return commit / 2
}

// replied records that w was sent a reply. A write from w within the duration prompt then counts as
// a reaction to it.
func (w *Writer) replied(now time.Time, prompt time.Duration) {
	if now.After(w.promptUntil) {
		w.replies = 0
	}
	w.replies++
	w.promptUntil = now.Add(prompt)
}

func (d *loopDetector) observe(now time.Time, from *Writer) {
	prompt := 0.0
	if from.replies > 0 && !now.After(from.promptUntil) {
		from.replies--
		prompt = 1
	}
	d.share += (prompt - d.share) / loopWrites
	d.closed = d.share > loopEnter || d.closed && d.share > loopLeave
}
