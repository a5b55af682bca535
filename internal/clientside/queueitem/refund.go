package queueitem

import "context"

type refundKey struct{}

// WithRefunds returns a context for a worker's call of Take. With it, a delivery does not count
// against the item's attempts if the Take is canceled after claiming the item, or if stopped
// reports true when the delivery is released.
func WithRefunds(ctx context.Context, stopped func() bool) context.Context {
	return context.WithValue(ctx, refundKey{}, stopped)
}

// Refunds returns the function that was passed to [WithRefunds], or nil.
func Refunds(ctx context.Context) (stopped func() bool) {
	stopped, _ = ctx.Value(refundKey{}).(func() bool)
	return stopped
}
