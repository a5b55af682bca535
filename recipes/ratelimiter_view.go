package recipes

import (
	"math/rand/v2"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
)

// These values affect only fairness and cost. The cluster enforces the limit.
const (
	// A Wait for several tokens does not reserve them at once, because reserving tokens that have
	// not refilled yet puts the bucket in debt. It first lets the tokens accumulate, for
	// deferRefills times their refill time and up to deferMax. That is long enough for a few
	// processes with large requests to take turns without causing debt.
	deferRefills = 4
	deferMax     = 2 * time.Second

	// While a Wait defers its reservation, it may still reserve once only 1/deferredDebtDivisor of
	// its tokens are missing, which causes a small debt. Allow fails while the bucket is in debt,
	// so this fraction is also the share of Allow calls that large requests cause to be denied.
	deferredDebtDivisor = 16

	// A process's share is the amount of refill time that one reservation for several calls may
	// cover. The share is at least shareMin, which saves writes, and at most shareMax, which lets
	// other processes take their turns.
	shareMin = 10 * time.Millisecond
	shareMax = time.Second

	// A small bucket can fill up and lose refill during the round trip between two reservations. A
	// process's share is extended by shareOverflows times that lost time, so that a lone process
	// still gets 95% of the rate.
	shareOverflows = 20

	// recheckRoundTrips keeps the checks for a new limit to a small part of a wait.
	recheckRoundTrips = 4

	// A killed process cannot refund its reservation. To bound that waste, a Wait reserves only if
	// the existing debt is paid within its horizon: horizonMin, plus 1/horizonAgeDivisor of the time
	// that it has waited. Calls that have waited longer thus still reserve first.
	horizonMin        = 30 * time.Second
	horizonAgeDivisor = 10

	// horizonJitter keeps calls that started together from all competing for the next token.
	horizonJitter = time.Second
)

// A bucketView is what a process knows of a bucket that the cluster refills. It decides when to
// ask for tokens, and for how many.
type bucketView struct {
	tokenbucket.Bucket
	czxid client.Zxid

	// sent and sentMS give the time of the process's latest write on the local clock and on the
	// bucket's clock. Together they convert between the two clocks.
	sent    time.Time
	sentMS  int64 // RefilledMS after that write
	latency time.Duration
}

// isRecent reports whether the latest write, which maps the bucket's clock to the local clock, is
// recent enough for estimating the bucket's level.
func (b *bucketView) isRecent() bool { return time.Since(b.sent) < bucketPauseMax }

// refilled converts RefilledMS, the time at which the bucket held Level tokens, to the local clock.
// The conversion is uncertain by one round trip, and refilled returns the earliest possible time.
func (b *bucketView) refilled() time.Time {
	return b.sent.Add(time.Duration(b.RefilledMS-b.sentMS) * time.Millisecond)
}

// highestLevel returns the level that a request sent now would find, if nobody else has taken tokens.
func (b *bucketView) highestLevel() float64 {
	return b.LevelAfter(max(time.Since(b.refilled()), 0).Seconds())
}

// overflow returns how long a bucket that holds n tokens would spend full, and thus lose refill,
// during one round trip.
func (b *bucketView) overflow(n int) time.Duration {
	return max(min(b.latency, shareMax)-refillTime(float64(b.Burst)-float64(n), b.Rate), 0)
}

// recheckInterval returns how long a reservation is delivered without checking the limit. A check
// delays a delivery by up to a round trip, so it is rare if that costs a small bucket refill.
func (b *bucketView) recheckInterval() time.Duration {
	return recheckRoundTrips*b.latency + shareOverflows*b.overflow(0)
}

// deferral returns how long r lets its tokens accumulate before it reserves them, measured from the
// start of the call. The deferral is extended as long as tokens accumulate at half the refill rate
// or faster.
func (b *bucketView) deferral(r *tokenRequest) time.Duration {
	if !r.waits || r.n == 1 {
		return 0
	}
	accumulated := refillTime(max(0, min(b.highestLevel(), float64(r.n))), b.Rate)
	deferral := max(min(refillTime(deferRefills*float64(r.n), b.Rate), deferMax), 2*accumulated)
	if !r.deadline.IsZero() {
		// Time in which tokens have accumulated does not delay the call.
		timeout := r.deadline.Sub(r.began)
		spare := timeout - refillTime(float64(r.n), b.Rate)
		return min(deferral, accumulated+min(timeout/4, spare/2))
	}
	return deferral
}

// deferredDebt returns the debt, expressed as refill time, that r may cause by reserving during its
// deferral.
func (b *bucketView) deferredDebt(r *tokenRequest) time.Duration {
	return refillTime(float64(r.n)/deferredDebtDivisor, b.Rate)
}

// horizon returns the most debt, expressed as refill time, behind which r may reserve.
func (r *tokenRequest) horizon() time.Duration {
	return horizonMin + time.Since(r.began)/horizonAgeDivisor
}

// missingAt returns how many tokens must refill before r can be served, if the bucket is at level.
func (b *bucketView) missingAt(level float64, r *tokenRequest) float64 {
	bucket := b.Bucket
	bucket.Level = level
	return bucket.Missing(int64(r.n))
}

// debtBefore returns how long it takes until the tokens ahead of r are due, if the bucket is at level.
func (b *bucketView) debtBefore(r *tokenRequest, level float64) time.Duration {
	return refillTime(b.missingAt(level, r)-float64(r.n), b.Rate)
}

// pauseBefore returns how long to wait before asking for r's tokens. The longer a request has
// waited, the earlier it asks, so that processes with large requests take turns.
func (b *bucketView) pauseBefore(r *tokenRequest) time.Duration {
	if beyond := b.debtBefore(r, b.highestLevel()) - r.horizon(); beyond > 0 {
		beyond -= beyond / (horizonAgeDivisor + 1) // the horizon grows meanwhile
		return beyond + rand.N(horizonJitter)
	}
	age, deferral := time.Since(r.began), b.deferral(r)
	if age >= deferral {
		return 0
	}
	lead := time.Duration(float64(b.deferredDebt(r)) * age.Seconds() / deferral.Seconds())
	return min(refillTime(float64(r.n)-b.highestLevel(), b.Rate)-lead, deferral-age)
}

// callsFor returns the calls of a ReserveOp for requests: how many tokens each needs and how long
// it can wait for them. Once the earlier requests have used up the process's share (see shareMin),
// the remaining requests ask only for tokens that are available immediately.
func (b *bucketView) callsFor(requests []*tokenRequest) []tokenbucket.Call {
	share := min(max(b.latency+shareOverflows*b.overflow(0), shareMin), shareMax)
	calls := make([]tokenbucket.Call, min(len(requests), tokenbucket.CallsMax-2)) // see WithLimit
	ahead := 0.0
	for i, r := range requests[:len(calls)] {
		patience := min(max(r.timeLeft()-b.latency, 0), r.horizon()+refillTime(float64(r.n), b.Rate))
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
