package sleep

import (
	"context"
	"time"
)

// For waits for d or until ctx is done, and returns ctx.Err().
func For(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}
