package memlimit

// AbsentWatches is the memory of watches that have just fired or lost their connection, in bytes.
// Their clients will probably set them again. Until then other clients may take the memory, but the
// data may not, because it would never give it back. The watch table's lock guards it.
type AbsentWatches struct{ recent, older watchPeriod }

type watchPeriod struct {
	left int64 // by watches, and not taken by watches since
	peak int64 // of the clients' Resident memory
}

// Leave records that watches have freed n bytes.
func (a *AbsentWatches) Leave(n int64) { a.recent.left += n }

// Take uses the recent memory first, so that watches that come and go do not renew the older one.
func (a *AbsentWatches) Take(n int64) {
	recent := min(n, a.recent.left)
	a.recent.left -= recent
	a.older.left -= min(n-recent, a.older.left)
}

// Measure records the clients' Resident memory, and returns how much remains for the absent watches.
func (a *AbsentWatches) Measure(resident int64) int64 {
	a.recent.peak = max(a.recent.peak, resident)
	return min(a.recent.left+a.older.left, max(a.recent.peak, a.older.peak)-resident)
}

// Age starts a new period and forgets the one before the last.
func (a *AbsentWatches) Age() { a.recent, a.older = watchPeriod{}, a.recent }
