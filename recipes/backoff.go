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
	"github.com/coxswain-io/coxswain/wire"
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
	slept = b.window > 0
	if slept && sleep.For(ctx, rand.N(b.window)) != nil {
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
	return retryWhile(ctx, op, path, step, func(err error) bool { return wait && errors.Is(err, client.ErrThrottled) })
}

// retryFrozen repeats the first step of a blocking call while a switch-over, which may yet be undone,
// rejects it. The caller has no node, and so does not delay the switch-over. If wait is false, step runs once.
func retryFrozen[T any](ctx context.Context, op, path string, wait bool, step func() (T, error)) (result T, err error) {
	err = retryWhile(ctx, op, path, func() (err error) {
		result, err = step()
		return err
	}, func(err error) bool {
		e, ok := errors.AsType[*client.Error](err)
		return wait && ok && e.Code == wire.CodeThrottled && wire.IsReadOnly(e.Detail)
	})
	return result, err
}

func retryWhile(ctx context.Context, op, path string, step func() error, temporary func(error) bool) error {
	var failures retrylog.Streak
	for {
		err := step()
		if !temporary(err) {
			return err
		}
		failures.Note(op, path, err)
		if sleep.For(ctx, rereadPause) != nil {
			return fmt.Errorf("%w; last error: %w", contextError(ctx), err)
		}
	}
}
