package recipes

import (
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/tokenbucket"
)

// These values affect only fairness and cost. The cluster enforces the limit.
const (
	// A Wait for several tokens defers its reservation for deferRefills times their refill time, up
	// to deferMax. That lets a few batch workers take turns without debt.
	deferRefills = 4
	deferMax     = 2 * time.Second

	// Meanwhile it accepts a debt of 1/deferredDebtDivisor of its tokens. Allow fails while there
	// is debt, so that is the share of its calls that batch workers deny.
	deferredDebtDivisor = 16

	// One reservation for several calls covers at least shareMin of refill, which saves writes, and
	// at most shareMax, which leaves turns for other processes.
	shareMin = 10 * time.Millisecond
	shareMax = time.Second

	// shareOverflows is how many times longer a reservation lasts than a small bucket overflows
	// between two of them. A lone process then gets 95% of the rate.
	shareOverflows = 20
)

// A bucketView is what a process knows of a bucket that the cluster refills. It decides when to
// ask for tokens, and for how many.
type bucketView struct {
	tokenbucket.Bucket
	czxid client.Zxid

	// The process's latest write relates the bucket's clock to its own.
	sent    time.Time
	sentMS  int64 // RefilledMS after that write
	latency time.Duration
}

// isRecent reports whether the clocks were related recently enough to estimate the level.
func (b *bucketView) isRecent() bool { return time.Since(b.sent) < bucketPauseMax }

// refilled returns the earliest local time at which the bucket can have had its Level.
func (b *bucketView) refilled() time.Time {
	return b.sent.Add(time.Duration(b.RefilledMS-b.sentMS) * time.Millisecond)
}

// highestLevel returns the level that a request sent now would find, if nobody else has taken tokens.
func (b *bucketView) highestLevel() float64 {
	return b.LevelAfter(max(time.Since(b.refilled()), 0).Seconds())
}

// overflow returns for how much of a round trip the bucket would be full, starting from n tokens.
func (b *bucketView) overflow(n int) time.Duration {
	return max(min(b.latency, shareMax)-refillTime(float64(b.Burst)-float64(n), b.Rate), 0)
}

// deferral returns for how long after its start r lets its tokens accumulate instead of reserving
// them. It lasts longer while at least half of the refill accumulates.
func (b *bucketView) deferral(r *tokenRequest) time.Duration {
	if !r.waits || r.n == 1 {
		return 0
	}
	accumulated := refillTime(max(0, min(b.highestLevel(), float64(r.n))), b.Rate)
	deferral := max(min(refillTime(deferRefills*float64(r.n), b.Rate), deferMax), 2*accumulated)
	if deadline, limited := r.ctx.Deadline(); limited {
		// Time in which tokens have accumulated does not delay the call.
		timeout := deadline.Sub(r.began)
		spare := timeout - refillTime(float64(r.n), b.Rate)
		return min(deferral, accumulated+min(timeout/4, spare/2))
	}
	return deferral
}

// deferredDebt returns how far ahead r reserves during its deferral.
func (b *bucketView) deferredDebt(r *tokenRequest) time.Duration {
	return refillTime(float64(r.n)/deferredDebtDivisor, b.Rate)
}

// pauseBefore returns how long to wait before asking for r's tokens. An older request asks slightly
// earlier, so that batch workers take turns.
func (b *bucketView) pauseBefore(r *tokenRequest) time.Duration {
	age, deferral := time.Since(r.began), b.deferral(r)
	if age >= deferral {
		return 0
	}
	lead := time.Duration(float64(b.deferredDebt(r)) * age.Seconds() / deferral.Seconds())
	return min(refillTime(float64(r.n)-b.highestLevel(), b.Rate)-lead, deferral-age)
}

// callsFor returns what to ask for. Requests beyond the process's share get only tokens that are
// available at once.
func (b *bucketView) callsFor(requests []*tokenRequest) []tokenbucket.Call {
	share := min(max(b.latency+shareOverflows*b.overflow(0), shareMin), shareMax)
	calls := make([]tokenbucket.Call, min(len(requests), tokenbucket.CallsMax))
	ahead := 0.0
	for i, r := range requests[:len(calls)] {
		patience := max(r.timeLeft()-b.latency, 0)
		if time.Since(r.began) < b.deferral(r) {
			patience = min(patience, max(b.deferredDebt(r), b.overflow(r.n)))
		}
		if refillTime(ahead, b.Rate) > share {
			patience = 0
		}
		calls[i] = tokenbucket.Call{Tokens: int64(r.n), PatienceMS: patience.Milliseconds()}
		ahead += float64(r.n)
	}
	return calls
}
