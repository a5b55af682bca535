package latency

import (
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
)

// Recorder summarizes request durations for the four-letter words. It is safe for concurrent use.
type Recorder struct {
	Parent                     *Recorder    // also receives each duration; may be nil
	count, sum, min, max, last atomic.Int64 // durations in µs; min is 0 until the first Add
}

// Add records a duration. It does nothing if l is nil.
func (l *Recorder) Add(took time.Duration) {
	for us := max(took.Microseconds(), 1); l != nil; l = l.Parent {
		l.count.Add(1)
		l.sum.Add(us)
		l.last.Store(us)
		for old := l.min.Load(); (old == 0 || us < old) && !l.min.CompareAndSwap(old, us); {
			old = l.min.Load()
		}
		for old := l.max.Load(); us > old && !l.max.CompareAndSwap(old, us); {
			old = l.max.Load()
		}
	}
}

// Summary rounds the minimum down and the maximum up, so that they enclose the average.
func (l *Recorder) Summary() zookeeper.Latency {
	const ms = 1000
	return zookeeper.Latency{
		MinMS: l.min.Load() / ms, MaxMS: (l.max.Load() + ms - 1) / ms, LastMS: l.last.Load() / ms,
		AvgMS: float64(l.sum.Load()/max(l.count.Load(), 1)) / ms,
	}
}
