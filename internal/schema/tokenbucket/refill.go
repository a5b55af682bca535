package tokenbucket

import "math"

const (
	// skewMS is subtracted from the elapsed time when a refill relies on timestamps alone, to allow
	// for differences between wall clocks.
	skewMS = 100

	// foreverMS, about 35 years, bounds durations so that they can be added to a clock.
	foreverMS = 1 << 40
)

// Time holds the clock readings at which a request is applied.
type Time struct {
	Cluster int64 // identifies the cluster, and so its clock; never 0
	ClockMS int64 // the cluster clock
	SlackMS int64 // how far the cluster clock may lag
	WallMS  int64 // the log entry's timestamp
}

// refill adds the tokens for the time until now. mtimeMS is the timestamp of b's node.
func (b *Bucket) refill(now Time, mtimeMS int64) {
	if b.Cluster != now.Cluster || b.RefilledMS > now.ClockMS+now.SlackMS {
		b.adopt(now, mtimeMS)
		return
	}
	byWall := now.WallMS - b.WallMS
	byClock := now.ClockMS - b.RefilledMS
	switch {
	case byWall >= -now.SlackMS && byWall <= byClock+now.SlackMS:
		b.advance(max(byWall, byClock-now.SlackMS))
		// Never move WallMS back. An entry from a distant server arrives late, and so may have an
		// older timestamp.
		b.WallMS = max(b.WallMS, now.WallMS)
	case abs(byWall) > now.SlackMS && byClock <= 0:
		// Refill nothing. The bucket is already up to date by the cluster clock, and this entry comes
		// from a server whose wall clock disagrees with that of the latest refill.
	default:
		b.advance(byClock)
		b.WallMS = now.WallMS
	}
}

// adopt refills a bucket whose last refill was not measured on this cluster's clock, using
// timestamps instead, and switches it to this cluster's clock.
func (b *Bucket) adopt(now Time, mtimeMS int64) {
	sinceMS := b.WallMS
	if b.Cluster == 0 && !b.Idle {
		sinceMS = max(sinceMS, mtimeMS)
	}
	b.advance(now.WallMS - sinceMS - skewMS)
	b.Cluster, b.RefilledMS, b.WallMS, b.Idle = now.Cluster, now.ClockMS, now.WallMS, false
}

func (b *Bucket) advance(ms int64) {
	if ms > 0 {
		b.Level = b.LevelAfter(float64(ms) / 1000)
		b.RefilledMS += ms
	}
}

// LevelAfter returns the level after refilling for the given time.
func (b Bucket) LevelAfter(seconds float64) float64 {
	// The float64 conversion keeps the compiler from fusing the multiplication and the addition,
	// which would round differently on some processors.
	return min(b.Level+float64(seconds*b.Rate), float64(b.Burst))
}

// FullMS returns the cluster time at which b is full, unless more is reserved.
func (b Bucket) FullMS() int64 { return b.RefilledMS + int64(b.waitMS(b.Taken+b.Burst)) + 1 }

// FillMS returns how long after its latest refill b is full.
func (b Bucket) FillMS() int64 { return b.FullMS() - b.RefilledMS }

// RefillMS returns how long the tokens that were taken after the first n take to refill. It is
// negative after a refund. Both ends are rounded instead of their difference, so that the times of
// consecutive requests add up even if each is shorter than a millisecond.
func (b Bucket) RefillMS(n int64) int64 {
	totalMS := func(tokens int64) float64 { return math.Floor(min(float64(tokens)/b.Rate*1000, math.MaxInt64)) }
	return int64(min(max(totalMS(b.Taken)-totalMS(n), -foreverMS), foreverMS))
}

// waitMS returns how long it takes until the tokens before end are due.
func (b Bucket) waitMS(end int64) float64 {
	return min(max(b.MissingBefore(end), 0)/b.Rate*1000, foreverMS)
}

func abs(x int64) int64 { return max(x, -x) }
