package consensus

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/health"
)

func TestSupersededMajorityStops(t *testing.T) {
	virtually(t, func(t *testing.T) {
		stopped := make(chan error, 4)
		nodes := newCluster(t, 3, func(c *Config) { c.Fatal = func(err error) { stopped <- err } })
		recovered := nodes[0]
		submit(t, recovered, "before")
		recovered.stop(t)
		s, m := survive(t, recovered.cfg.DataDir)
		_, err := s.Found(Beginning{Index: 1000, Term: 1000, Write: func(w io.Writer) error {
			return ledgerSnapshot(m.list()).WriteTo(w, nil)
		}})
		if err := errors.Join(err, s.Close()); err != nil {
			t.Fatal(err)
		}
		submit(t, nodes[1], "the old majority still has a leader")

		recovered.start(t)
		waitFor(t, "both old servers to stop", func() bool { return len(stopped) == 2 })
		for _, old := range nodes[1:] {
			if err := <-stopped; !errors.Is(err, ReasonRemoved) || !strings.Contains(err.Error(), "recovered from server 1") {
				t.Errorf("stopped with: %v", err)
			}
			waitFor(t, "the recovered server's report", func() bool {
				_, reported := recovered.log.cfg.Problems.Has(health.RemovedMemberRunning, old.cfg.ReplicaID)
				return reported
			})
		}
		submit(t, recovered, "after")
	})
}
