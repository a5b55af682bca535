package timing

import (
	"math"
	"time"
)

const (
	// ElectionMax bounds automatic growth of the election timeout. A higher minimum overrides it.
	ElectionMax = 5 * time.Second

	// roundsPerTimeout is the election timeout as a multiple of the measured time of one vote. It
	// leaves time for a pre-vote, a vote and one TCP retransmission.
	roundsPerTimeout = 3
	// halfLife is the time in which the timeout decays by half after the measurements have
	// improved.
	halfLife = time.Second
	// backoffMax bounds the factor by which misfires (see [Election.Misfire]) raise the timeout,
	// and quietPeriod is the time without a misfire after which that factor halves.
	backoffMax  = 16
	quietPeriod = 30 * time.Second
)

// Election computes the election timeout from the measured time of a vote; see [Conditions.Round].
// It also raises the timeout if that keeps expiring for reasons that the measurements miss, such as
// CPU starvation.
type Election struct {
	Min time.Duration

	// measured is the timeout derived from the measured round. It rises immediately and decays with
	// halfLife.
	measured time.Duration
	updated  time.Time
	floor    time.Duration // lower bound of the timeout, raised by Misfire
	misfired time.Time     // time of the last misfire
	calmFrom time.Time     // time of the last misfire or reduction of floor
}

// Misfire records that the timeout expired needlessly: the leader was alive, or an election had no
// winner. One misfire is ordinary; each further one within quietPeriod doubles the timeout.
func (e *Election) Misfire(now time.Time) {
	if now.Sub(e.misfired) < quietPeriod {
		e.floor = min(2*e.timeout(), backoffMax*e.Min)
	}
	e.misfired, e.calmFrom = now, now
}

// Update records the current [Conditions.Round] and returns the timeout.
func (e *Election) Update(now time.Time, round time.Duration) time.Duration {
	decay := math.Exp2(-float64(now.Sub(e.updated)) / float64(halfLife))
	e.measured = max(min(roundsPerTimeout*round, ElectionMax), time.Duration(decay*float64(e.measured)))
	e.updated = now
	if now.Sub(e.calmFrom) >= quietPeriod {
		e.floor, e.calmFrom = e.floor/2, now
	}
	return e.timeout()
}

func (e *Election) timeout() time.Duration {
	return max(e.Min, min(max(e.measured, e.floor), ElectionMax))
}
