package chaos_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/chaos"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

// TestMixedProtocols runs the clients of package contract against a secured cluster while
// members change and tokens are revoked. Without -chaos.for it runs one round on loopback.
func TestMixedProtocols(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: a round takes at least ten seconds")
	}
	cox := filepath.Join(directory, "cox")
	if err := binaries.Build(directory, "cmd/cox"); err != nil {
		t.Fatal(err)
	}
	cfg := chaos.Config{
		Cox: cox, Seed: *seed, Servers: *servers, For: *duration, Operations: 200, Clients: 4, Calm: *calm, Network: true,
	}
	names := *faults
	switch {
	case *duration == 0:
		cfg.Rounds, cfg.Network, cfg.Calm, names = 1, false, time.Minute, "kill,pause,killall"
		cfg.Episodes, cfg.Hold = 3, 2*time.Second
	case names == "all":
		var kinds []string
		for _, kind := range chaos.Kinds() {
			// Clock jumps expire tokens and certificates, and the clients of overfull do not log in.
			if kind.Name != "clock" && kind.Name != "overfull" {
				kinds = append(kinds, kind.Name)
			}
		}
		names = strings.Join(kinds, ",")
	}
	conduct(t, cfg, names)
}

// TestMixedProtocolsAtMemoryLimit runs the same clients on full servers, together with Java and Go
// sessions that must keep their locks and watches. Its faults are shorter than their session timeout.
func TestMixedProtocolsAtMemoryLimit(t *testing.T) {
	if *duration == 0 {
		t.Skip("needs -chaos.for and Java; run make suite NAME=chaos-memory")
	}
	cox := filepath.Join(directory, "cox")
	if err := binaries.Build(directory, "cmd/cox"); err != nil {
		t.Fatal(err)
	}
	names := *faults
	if names == "all" {
		names = "kill,killall,pause,transfer,rolling"
	}
	conduct(t, chaos.Config{
		Cox: cox, Seed: *seed, Servers: *servers, For: *duration, Operations: 200, Clients: 4, Calm: time.Minute,
		MemoryLimit: 400 << 20, JavaResident: "testdata/interop/Resident.java",
	}, names)
}
