package chaos

import (
	"context"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
	"github.com/coxswain-io/coxswain/internal/test/checker/workload"
)

// load runs clients that do random things.
func load(ctx context.Context, w Work) (*history.History, error) {
	start := time.Now()
	return workload.Run(ctx, workload.Config{
		Seed: w.Seed, Clients: w.Clients, Operations: w.Operations, Root: w.Root, Timeout: sessionTimeout, Think: w.Think, Calm: w.Calm,
		// Writes whose outcome nobody knows make the search for an order long, so callers wait for the end of an outage, and the service
		// is asked about the rest. The simulation has all sorts of unknown writes, and the true log to decide what its search cannot.
		Patience: 2 * outageMin, Settle: true,
		Dial: func(ctx context.Context, _ int, cfg client.Config) (*client.Client, error) {
			return w.Dial(ctx, cfg)
		},
		Now: func() int64 { return int64(time.Since(start)) },
	})
}
