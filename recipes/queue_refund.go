package recipes

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
)

// refundWait is how long a worker tries to return a job without counting the delivery. Unlike a
// plain release, that write can be throttled. With the default StopTimeout, it still ends before
// Kubernetes kills the process.
const refundWait = 3 * time.Second

// Release returns the item to the queue, as [Hold.Release] describes. The delivery counts as an
// attempt, unless [Queue.Consume] has interrupted it at the deadline of a graceful stop.
func (d *Delivery) Release(ctx context.Context) error {
	if d.stopped == nil || !d.stopped() {
		return d.Hold.Release(ctx)
	}
	return d.refund(ctx)
}

// refund is like Release, but does not count the delivery. If the service does not accept that
// within refundWait, it releases the item as usual.
func (d *Delivery) refund(ctx context.Context) error {
	ctx, cancel := d.cancelHold(ctx) // before another consumer can claim the item
	defer cancel()
	if errors.Is(d.Err(), ErrReleased) { // rather than lost, which the job may have caused
		d.releaser.start(ctx, d.refundOrRemove) // every other release joins this attempt
	}
	return d.Hold.Release(ctx)
}

func (d *Delivery) refundOrRemove(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, refundWait)
	defer cancel()
	claim := d.claim("release", func(ctx context.Context, ops []client.Op) error {
		_, err := commit(patience.MustSend(ctx), d.c, d.path, d.Checks(), ops)
		return err
	})
	err := retryThrottled(limited, "release", d.queue.path, true, func() error { return claim.Refund(limited) })
	if err == nil {
		return nil
	}
	if !errors.Is(err, ErrLost) {
		slog.Warn("coxswain: cannot return job without using an attempt", "job", d.ID(), "error", err)
	}
	return d.remove(ctx)
}
