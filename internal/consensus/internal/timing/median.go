package timing

import (
	"slices"
	"time"
)

// Median is the median of the last five samples: it ignores two outliers, and follows a lasting
// change after three samples. The zero value is empty.
type Median struct {
	samples [5]time.Duration
	count   uint64
}

// Add records a sample.
func (m *Median) Add(d time.Duration) {
	m.samples[m.count%uint64(len(m.samples))] = d
	m.count++
}

// Value returns the median, or 0 without samples.
func (m *Median) Value() time.Duration {
	sorted := m.samples
	n := int(min(m.count, uint64(len(sorted))))
	slices.Sort(sorted[:n])
	return sorted[(n-1)/2]
}

// Min returns the smallest of the samples, or 0 without any.
func (m *Median) Min() time.Duration {
	return slices.Min(m.samples[:max(1, min(m.count, uint64(len(m.samples))))])
}
