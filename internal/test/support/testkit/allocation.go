package testkit

import (
	"math"
	"runtime"
	"testing"
)

// AllocatesAtMost fails the test if f allocates more than limit bytes. Other goroutines allocate too, so f
// gets several tries.
func AllocatesAtMost(t *testing.T, limit int, f func()) {
	t.Helper()
	least := uint64(math.MaxUint64)
	for range 5 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		if least = min(least, after.TotalAlloc-before.TotalAlloc); least <= uint64(limit) {
			return
		}
	}
	t.Errorf("allocated %d bytes, want at most %d", least, limit)
}
