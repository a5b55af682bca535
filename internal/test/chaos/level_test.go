package chaos_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/chaos"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

// TestRaise raises the feature level of an upgraded cluster under load and faults. A level rises only
// once, so with -chaos.for each round gets a new cluster. By default there is one round on loopback.
func TestRaise(t *testing.T) {
	cfg := chaos.Config{
		Founder: filepath.Join(releases.Binaries(t, releases.Latest), "coxswain"), Recipes: true,
		Seed: *seed, Servers: *servers, Rounds: 1, Operations: *operations, Clients: 10, Calm: *calm, Network: true,
	}
	names := *faults
	if *duration == 0 {
		cfg.Network, cfg.Operations, cfg.Calm, names = false, 200, time.Minute, "kill,pause,transfer"
		cfg.Episodes, cfg.Hold = 2, 2*time.Second
	}
	for began := time.Now(); ; {
		summary := conduct(t, cfg, names)
		// A run without rounds was interrupted.
		if t.Failed() || summary.Rounds == 0 || time.Since(began) >= *duration {
			return
		}
		cfg.Seed = summary.Seed + 1
	}
}
