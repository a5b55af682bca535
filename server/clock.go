package server

import (
	"context"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/bootclock"
)

// Clock is a monotonic clock with tickers.
type Clock interface {
	// Now returns the time since a fixed point. It never decreases.
	Now() time.Duration
	// Ticker returns a channel that ticks at the given interval, and a function that stops it.
	// Ticks may be dropped for a slow receiver.
	Ticker(every time.Duration) (ticks <-chan time.Time, stop func())
}

// machineClock is the machine's monotonic clock.
type machineClock struct{}

func (machineClock) Now() time.Duration { return bootclock.Now() }

func (machineClock) Ticker(every time.Duration) (<-chan time.Time, func()) {
	t := time.NewTicker(every)
	return t.C, t.Stop
}

// repeat calls f on every tick of clock until ctx is canceled.
func repeat(ctx context.Context, clock Clock, every time.Duration, f func(now time.Time)) {
	ticks, stop := clock.Ticker(every)
	defer stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticks:
			f(now)
		}
	}
}
