package workload_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/test/checker/workload"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestRecipesAcrossRaise has no faults. The simulation and the chaos suite add them.
func TestRecipesAcrossRaise(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.HoldLevel = true })
		var raised atomic.Bool
		var raising sync.WaitGroup
		raising.Go(func() {
			time.Sleep(20 * time.Second)
			if err := cluster.Server(0).RaiseLevel(t.Context(), uint64(feature.Newest)); err != nil {
				t.Error(err)
			}
			raised.Store(true)
		})
		defer raising.Wait()
		began := time.Now()
		situations, err := workload.Recipes(t.Context(), workload.Config{
			Seed: *seed, Clients: 4, Operations: 400, Think: 100 * time.Millisecond, Raised: raised.Load,
			Now: func() int64 { return int64(time.Since(began)) },
			Dial: func(ctx context.Context, _ int, cfg client.Config) (*client.Client, error) {
				cfg.Servers, cfg.DialContext = cluster.Addrs(), cluster.DialContext
				return client.Dial(ctx, cfg)
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Log(situations)
		for _, situation := range []string{
			"result not stored", "result of a later attempt", "progress seen", "running job aborted",
			"key ended before the raise", "key kept by a waiting job", "parent deleted before the raise", "parent kept",
		} {
			if situations[situation] == 0 {
				t.Errorf("the situation %q has not occurred", situation)
			}
		}
	})
}
