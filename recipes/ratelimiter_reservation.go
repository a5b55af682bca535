package recipes

import (
	"math"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// A reservation is the tokens that a process has reserved and not yet given to callers. They become
// due one after another, at the bucket's rate.
type reservation struct {
	tokens int
	rate   float64
	burst  int64
	limit  int64     // the bucket's Limit counter when the due times were computed
	sent   time.Time // when the request was sent

	recheckAt time.Time // a delivery after this time must first check the limit

	// The cluster handled the request at an unknown time during its round trip, so the last token
	// refills between these times.
	earliest, due time.Time

	czxid client.Zxid // identifies the bucket
	end   int64       // one past the last reserved token; the bucket numbers its tokens
}

// timeUntil returns the time until the first n tokens are due.
func (v *reservation) timeUntil(n int) time.Duration {
	return time.Until(v.due) - refillTime(float64(v.tokens-n), v.rate)
}

// usableBy returns how many of the reserved tokens are still usable if r is served next. Tokens
// that became due before r began cannot be saved up without limit, or callers could exceed the
// burst. Those that would have overflowed the bucket by then are lost.
func (v *reservation) usableBy(r *tokenRequest) int {
	if !r.began.After(v.sent) {
		return v.tokens
	}
	behind := math.Floor(v.earliest.Sub(r.began).Seconds() * v.rate)
	return int(max(0, min(float64(v.tokens), float64(v.burst)+behind)))
}

// deliver gives the tokens that are due to the requests in order, even if the tokens were reserved
// for other requests. It returns the time until the next delivery, or zero if no request can use
// the remaining tokens.
func (v *reservation) deliver(batch []*tokenRequest) time.Duration {
	for _, r := range batch {
		if v.tokens == 0 {
			break
		}
		if !r.pending() || !r.waits && !r.reserved {
			continue
		}
		usable := v.usableBy(r)
		if usable < r.n {
			continue
		}
		v.tokens = usable
		wait := v.timeUntil(r.n)
		switch {
		case wait <= 0 || !r.waits: // Allow is granted only tokens that are due
			v.tokens -= r.n
			r.finish(nil)
		case wait > r.timeLeft():
			r.finish(shortageError(wait))
		default:
			return wait
		}
	}
	return 0
}

// forever is longer than any wait, and can still be added to a time.
const forever = time.Duration(math.MaxInt64 / 2)

// refillTime returns how long tokens take to refill. It is negative if tokens is.
func refillTime(tokens, rate float64) time.Duration {
	const most = float64(forever / 2)
	return time.Duration(max(-most, min(tokens/rate*float64(time.Second), most)))
}
