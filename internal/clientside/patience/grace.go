package patience

import (
	"context"
	"time"
)

// GracePeriod is how long cleanup may delay a caller whose context is done. While connected, it
// takes milliseconds.
const GracePeriod = 500 * time.Millisecond

// Grace returns the context for a call that closes or releases something. That is ctx, unless it is
// already done, as in a deferred call after SIGTERM. Grace then postpones its cancellation by
// [GracePeriod].
func Grace(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() == nil {
		return ctx, func() {}
	}
	grace, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	timer := time.AfterFunc(GracePeriod, func() { cancel(context.Cause(ctx)) })
	return grace, func() {
		timer.Stop()
		cancel(nil)
	}
}
