package recipes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// backoffFactor is how much each conflict lengthens the delay before a retry, up to backoffMax.
	// backoffMax is long enough to spread out a few thousand writers if a round trip takes a
	// millisecond.
	backoffFactor = 4
	backoffMax    = 5 * time.Second

	// rereadPause is the delay before retrying a rejected read. A few requests per second are
	// harmless even during an election or overload.
	rereadPause = 200 * time.Millisecond
)

// backoff spreads the retries of a compare-and-set. One writer wins per round trip, so n writers
// that retry at once need n/2 attempts each. With a growing random delay they need about log n.
// After the longest delay, a writer resets its backoff. Otherwise a writer that has waited for a
// long time would make far fewer attempts than a newly arrived one.
type backoff struct {
	began  time.Time     // start of the current attempt
	window time.Duration // upper bound of the next delay; 0 before the first conflict
}

func newBackoff() backoff { return backoff{began: time.Now()} }

// wait backs off after a conflict and reports whether it slept, in which case the caller should
// reread the data. The first retry is immediate, because most conflicts involve two writers.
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

// retryThrottled retries step while the service throttles it. It is for a waiter that has reached
// the head of its queue and would lose its position by failing. If wait is false, step runs once.
func retryThrottled(ctx context.Context, op, path string, wait bool, step func() error) error {
	return retryWhile(ctx, op, path, step, func(err error) bool { return wait && errors.Is(err, client.ErrThrottled) })
}

// retryFrozen retries the first step of a blocking call while the cluster is read-only for a
// switch-over to another cluster. Retrying is worthwhile because the switch-over may be aborted,
// after which writes succeed again. The caller has not created a node yet, so its waiting does not
// delay the switch-over. If wait is false, step runs once.
func retryFrozen[T any](ctx context.Context, op, path string, wait bool, step func() (T, error)) (result T, err error) {
	err = retryWhile(ctx, op, path, func() (err error) {
		result, err = step()
		return err
	}, func(err error) bool { return wait && isFrozen(err) })
	return result, err
}

// isFrozen reports whether a write failed because the cluster is read-only for a switch-over.
func isFrozen(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Code == wire.CodeThrottled && e.Reason == client.ReasonReadOnly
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
