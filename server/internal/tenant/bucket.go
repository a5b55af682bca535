package tenant

import "time"

// bucket is a token bucket that holds one second's worth of operations.
//
// A transaction may take more tokens than the bucket holds, because a large one could otherwise
// never pass. That leaves a debt, which blocks only the next such oversized transaction. Smaller
// writes are accepted as soon as the bucket starts to refill, so a bulk write cannot stall the
// locks in its namespace. Those writes delay the repayment of the debt, so the long-term rate still
// holds.
type bucket struct {
	rate   int64
	full   time.Duration // when the bucket will be full again; at most a second ahead
	repaid time.Duration // when all operations so far will have been paid for
}

func (b *bucket) take(now time.Duration, rate int64, operations int) bool {
	each, empty := time.Second/time.Duration(rate), now+time.Second
	// The rate has changed. Drop the debt, which would otherwise keep throttling writes after the
	// limit was raised.
	if rate != b.rate {
		b.rate, b.full, b.repaid = rate, min(b.full, empty-each), min(b.repaid, empty-each)
	}
	cost := each * time.Duration(max(operations, 1))
	full := max(b.full, now) + cost
	if full > empty && b.repaid+each > empty {
		return false
	}
	b.full, b.repaid = min(full, empty), max(b.repaid, now)+cost
	return true
}
