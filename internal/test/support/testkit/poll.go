package testkit

import (
	"context"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// The interval doubles, so that short waits end promptly and long ones cost little.
const intervalMin, intervalMax = time.Millisecond, 50 * time.Millisecond

// Until calls done until it returns true, and fails the test if ctx ends first.
func Until(ctx context.Context, t testing.TB, what string, done func() bool) {
	t.Helper()
	if err := Wait(ctx, done); err != nil {
		t.Fatalf("waiting for %s: %v", what, err)
	}
}

// Wait calls done until it returns true. It returns ctx.Err() if ctx ends first.
func Wait(ctx context.Context, done func() bool) error {
	for interval := intervalMin; !done(); interval = min(2*interval, intervalMax) {
		if err := sleep.For(ctx, interval); err != nil {
			return err
		}
	}
	return nil
}

// Eventually is like [Within] with a limit that allows for a busy machine and the race detector.
func Eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	Within(t, 2*time.Minute, what, done)
}

// Within is like [Until] but takes a time limit.
func Within(t testing.TB, limit time.Duration, what string, done func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit) // also usable in a cleanup
	defer cancel()
	Until(ctx, t, what, done)
}
