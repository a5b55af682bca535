package memlimit

// AbsentWatches tracks the memory freed by watches that have just fired or lost their connection,
// because their clients will probably set them again. Until then other clients may use that memory,
// but stored data may not, because data would never give it back. The watch table's lock guards an
// AbsentWatches.
type AbsentWatches struct{ recent, older watchPeriod }

type watchPeriod struct {
	left int64 // bytes that watches have freed and not taken back
	peak int64 // highest resident memory of the clients that was passed to Measure
}

// Leave records that watches have freed n bytes.
func (a *AbsentWatches) Leave(n int64) { a.recent.left += n }

// Take records that watches have allocated n bytes, which no longer need to be reserved. It
// subtracts them from the recent period first. Otherwise short-lived watches would keep moving the
// older period's reservation into the recent one, and it would never expire.
func (a *AbsentWatches) Take(n int64) {
	recent := min(n, a.recent.left)
	a.recent.left -= recent
	a.older.left -= min(n-recent, a.older.left)
}

// Measure records the clients' current resident memory, and returns how many bytes should stay
// reserved for the watches that may be set again.
func (a *AbsentWatches) Measure(resident int64) int64 {
	a.recent.peak = max(a.recent.peak, resident)
	return min(a.recent.left+a.older.left, max(a.recent.peak, a.older.peak)-resident)
}

// Age starts a new period. Memory that was freed before the previous period is no longer reserved.
func (a *AbsentWatches) Age() { a.recent, a.older = watchPeriod{}, a.recent }
