package recipes

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/coxswain-io/coxswain/internal/sleep"
)

// backoff spreads the retries of a compare-and-set. One writer wins per round trip, so n writers
// that retry at once need n/2 attempts each. With a growing random delay they need about log n.
type backoff struct {
	began  time.Time     // of the current attempt
	window time.Duration // the next delay is below it; 0 before the first conflict
}

func newBackoff() backoff { return backoff{began: time.Now()} }

// wait follows a conflict, and reports whether it slept, which outdates what the attempt has read.
// The first retry is immediate, because most conflicts involve two writers.
func (b *backoff) wait(ctx context.Context) (slept bool, err error) {
	attempt := time.Since(b.began)
	if slept = b.window > 0; slept && sleep.For(ctx, rand.N(b.window)) != nil {
		return false, contextError(ctx)
	}
	b.began, b.window = time.Now(), min(backoffFactor*max(b.window, attempt, time.Microsecond), backoffMax)
	return slept, nil
}
