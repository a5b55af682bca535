package histogram

import (
	"fmt"
	"io"
	"math/bits"
	"strconv"
	"sync/atomic"
	"time"
)

// bounds are the inclusive upper bounds of the buckets. A final bucket counts longer durations.
var bounds = [...]time.Duration{
	50 * time.Microsecond, 100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second,
}

// first maps the bit length of a duration in nanoseconds to the lowest bucket that it can be in.
var first = func() (first [65]uint8) {
	for n := range first {
		for int(first[n]) < len(bounds) && bits.Len64(uint64(bounds[first[n]])) < n {
			first[n]++
		}
	}
	return first
}()

// A Histogram is a distribution of durations. The zero value is empty. It is safe for concurrent
// use.
type Histogram struct {
	buckets [len(bounds) + 1]atomic.Uint64
	sum     atomic.Int64 // nanoseconds
}

// Add counts d once.
func (h *Histogram) Add(d time.Duration) { h.AddN(d, 1) }

// AddN counts d n times. A negative duration counts as zero.
func (h *Histogram) AddN(d time.Duration, n int) {
	d = max(d, 0)
	i := first[bits.Len64(uint64(d))]
	for int(i) < len(bounds) && d > bounds[i] {
		i++
	}
	h.buckets[i].Add(uint64(n))
	h.sum.Add(int64(d) * int64(n))
}

// Count returns how many durations were added.
func (h *Histogram) Count() (n uint64) {
	for i := range h.buckets {
		n += h.buckets[i].Load()
	}
	return n
}

// Sum returns the total of all durations.
func (h *Histogram) Sum() time.Duration { return time.Duration(h.sum.Load()) }

// Write writes h in Prometheus's text format under the given name, which must end in _seconds.
// labels is empty or has the form `kind="set"`.
func (h *Histogram) Write(w io.Writer, name, labels string) {
	more, only := "", ""
	if labels != "" {
		more, only = labels+",", "{"+labels+"}"
	}
	count := uint64(0)
	for i := range h.buckets {
		count += h.buckets[i].Load()
		bound := "+Inf"
		if i < len(bounds) {
			bound = strconv.FormatFloat(bounds[i].Seconds(), 'g', -1, 64)
		}
		fmt.Fprintf(w, "%s_bucket{%sle=%q} %d\n", name, more, bound, count)
	}
	fmt.Fprintf(w, "%s_sum%s %v\n%s_count%s %d\n", name, only, time.Duration(h.sum.Load()).Seconds(), name, only, count)
}
