package consensus

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/health"
)

// recoverFrom turns the stopped node n into a cluster of its own.
func recoverFrom(t *testing.T, n *node) {
	t.Helper()
	s, m := survive(t, n.cfg.DataDir)
	_, err := s.Found(Beginning{Index: 1000, Term: 1000, Write: func(w io.Writer) error {
		return ledgerSnapshot(m.list()).WriteTo(w, nil)
	}})
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestSupersededMajorityStops(t *testing.T) {
	virtually(t, func(t *testing.T) {
		stopped := make(chan error, 4)
		nodes := newCluster(t, 3, func(c *Config) { c.Fatal = func(err error) { stopped <- err } })
		recovered := nodes[0]
		submit(t, recovered, "before")
		recovered.stop(t)
		recoverFrom(t, recovered)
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

func TestSupersededMemberStopsAlthoughUnknownToSurvivor(t *testing.T) {
	for name, newID := range map[string]uint64{"unknown ID": 5, "reused ID": 4} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				nodes := newCluster(t, 3, nil)
				recovered := nodes[2]
				submit(t, recovered, "before")
				recovered.stop(t)
				old := newJoiner(t, 4, nil)
				stopped := recordFatal(old)
				join(t, nodes[0], old)
				submit(t, old, "as a voter")
				for _, n := range []*node{nodes[0], nodes[1], old} {
					n.stop(t)
				}

				recoverFrom(t, recovered)
				recovered.start(t)
				current := newJoiner(t, newID, nil)
				join(t, recovered, current)
				current.stop(t)
				current.start(t)

				old.start(t)
				waitFor(t, "the old server to stop", func() bool { return len(stopped) == 1 })
				if err := <-stopped; !errors.Is(err, ReasonRemoved) || !strings.Contains(err.Error(), "recovered from server 3") {
					t.Errorf("stopped with: %v", err)
				}
				submit(t, current, "after")
			})
		})
	}
}

func TestRestoredServerIsClaimedOnlyByClusterWithLeader(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		for _, n := range nodes {
			n.stop(t)
		}
		restored := nodes[2]
		restored.cfg.DataDir, restored.cfg.Members = t.TempDir(), nil
		err := Restore(restored.cfg, Beginning{Index: 1000, Term: 1000, Write: func(w io.Writer) error {
			return ledgerSnapshot(nil).WriteTo(w, nil)
		}})
		if err != nil {
			t.Fatal(err)
		}
		restored.start(t)
		reports := func(code health.Code, server uint64) bool {
			_, reported := restored.log.cfg.Problems.Has(code, server)
			return reported
		}
		if err := nodes[0].open(); err != nil {
			t.Fatal(err)
		}
		waitFor(t, "the report of an old member", func() bool { return reports(health.RemovedMemberRunning, 1) })
		if reports(health.ClusterSplit, 3) {
			t.Error("a member without a quorum has claimed the restored server")
		}
		nodes[1].start(t)
		waitFor(t, "the report of a split", func() bool { return reports(health.ClusterSplit, 3) })
	})
}

// Restoring a backup on one member's machine is a mistake that must not stop the others.
func TestRestoredServerSupersedesNobody(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		restored := nodes[2]
		submit(t, restored, "before")
		restored.stop(t)
		restored.cfg.DataDir, restored.cfg.Members = t.TempDir(), nil
		err := Restore(restored.cfg, Beginning{Index: 1000, Term: 1000, Write: func(w io.Writer) error {
			return ledgerSnapshot(nil).WriteTo(w, nil)
		}})
		if err != nil {
			t.Fatal(err)
		}
		restored.start(t)
		submit(t, restored, "alone")
		if a := restored.log.answer(nodes[0].log.cfg.question()); nodes[0].log.supersedes(a) {
			t.Errorf("superseded by %+v", a.Info)
		}
		submit(t, nodes[0], "after")
	})
}
