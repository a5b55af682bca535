//go:build linux

package storms

import (
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/workload"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

const (
	steadyClients = 8
	steadyEvery   = 50 * time.Millisecond // each writes once and reads once in it
	calmLasts     = 10 * time.Second      // in a run of full size: 1,600 writes
)

// steady is a few clients that write and read at a fixed pace, and check each answer.
type steady struct {
	t       *testing.T
	writers workload.Writers
	calm    workload.Sample
}

// startSteady starts the clients. What they do counts as calm until storms is called.
func startSteady(t *testing.T, addrs ...string) *steady {
	t.Helper()
	s := &steady{t: t, writers: workload.Writers{Every: steadyEvery, Patience: patience}}
	var clients []*client.Client
	for range steadyClients {
		clients = append(clients, dial(t, addrs...))
	}
	if err := s.writers.Start(t.Context(), "/steady-", clients); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.writers.Stop() }) // judge reports failures
	return s
}

// storms lets the calm last as long as a measurement of it takes, and says that it is over.
func (s *steady) storms() {
	s.t.Helper()
	s.goOn()
	if *full {
		pass(s.t, calmLasts)
	}
	s.calm = s.writers.Take()
}

// goOn waits until each client was answered a few more times.
func (s *steady) goOn() {
	s.t.Helper()
	before, _ := s.writers.Progress()
	testkit.Within(s.t, patience, "the steady clients", func() bool {
		written, err := s.writers.Progress()
		return err != nil || written >= before+5*steadyClients
	})
}

// judge stops the clients, demands that every answer was right, and tells how long they took. In a storm of full size that
// must not be much longer than in the calm.
func (s *steady) judge() {
	s.t.Helper()
	if err := s.writers.Stop(); err != nil {
		s.t.Errorf("the steady clients: %v", err)
	}
	calm, storm := s.calm.Latencies, s.writers.Take().Latencies
	if len(storm) == 0 {
		s.t.Error("the steady clients were not answered once in the storm")
		return
	}
	before, during := percentile(calm), percentile(storm)
	factor := float64(during) / float64(max(before, 1))
	s.t.Logf("steady clients: p99 %v in the calm (%d operations), %v in the storm (%d, the slowest %v): factor %.1f",
		before.Round(10*time.Microsecond), len(calm), during.Round(10*time.Microsecond), len(storm),
		storm[len(storm)-1].Round(time.Millisecond), factor)
	if *full && factor >= barFactor {
		s.t.Errorf("the steady clients' p99 is %.1f times that of the calm, the bar is %d", factor, barFactor)
	}
}

// percentile is the 99th of took, which it sorts; 0 if there are none.
func percentile(took []time.Duration) time.Duration {
	if len(took) == 0 {
		return 0
	}
	slices.Sort(took)
	return took[len(took)*99/100]
}
