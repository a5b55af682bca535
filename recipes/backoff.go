package recipes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/retrylog"
	"github.com/coxswain-io/coxswain/internal/sleep"
)

// backoff spreads the retries of a compare-and-set. One writer wins per round trip, so n writers
// that retry at once need n/2 attempts each. With a growing random delay they need about log n.
// After the longest delay a writer starts over, or it would get ever fewer chances than newcomers.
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
	if b.window == backoffMax {
		*b = newBackoff()
		return slept, nil
	}
	b.began, b.window = time.Now(), min(backoffFactor*max(b.window, attempt, time.Microsecond), backoffMax)
	return slept, nil
}

// retryThrottled repeats the step of a waiter whose turn has come while the service throttles it.
// Failing would cost the waiter its place. If wait is false, step runs once.
func retryThrottled(ctx context.Context, op, path string, wait bool, step func() error) error {
	var failures retrylog.Streak
	for {
		err := step()
		if !wait || !errors.Is(err, client.ErrThrottled) {
			return err
		}
		failures.Note(op, path, err)
		if sleep.For(ctx, rereadPause) != nil {
			return fmt.Errorf("%w; last error: %w", contextError(ctx), err)
		}
	}
}
