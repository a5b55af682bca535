package consensus

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/internal/timing"
	"github.com/coxswain-io/coxswain/internal/consensus/pack"
)

// pipelineAll sends all commands without waiting, then resends each until it is applied. It reports
// whether all first copies were handed over and sufficed.
func pipelineAll(t *testing.T, n *node, cmds []string) (smooth bool) {
	ctx, cancel := testContext()
	defer cancel()
	var sent []*submission
	for _, cmd := range cmds {
		s, err := n.log.Pipeline([]byte(cmd))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		s.Send()
		sent = append(sent, s.(*submission))
	}
	for _, s := range sent {
		for err := s.Wait(ctx); !s.done; err = s.Wait(ctx) {
			if err != nil {
				t.Fatal(err)
			}
			s.Send()
		}
	}
	return !slices.ContainsFunc(sent, func(s *submission) bool { return !s.handedOver })
}

func TestPipelineKeepsSmallAndLargeCommandsInOrder(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, func(c *Config) { c.PackLevel, c.ElectionTimeout = 1, steadyElection })
		round := 0
		for _, n := range nodes {
			cmds := make([]string, 9)
			waitFor(t, "a connection to the leader", func() bool {
				round++
				for i := range cmds {
					cmds[i] = fmt.Sprint(round, i, strings.Repeat("x", i%3/2*pack.EntryBytesMax))
				}
				return pipelineAll(t, n, cmds)
			})
			if got := sameLedgers(t, nodes); !slices.Equal(got[len(got)-len(cmds):], cmds) {
				t.Errorf("server %d: applied %.6q", n.cfg.ReplicaID, got)
			}
		}
	})
}

func TestPipelineOutlivesLeader(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, packs)
		leader := leaderOf(t, nodes)
		rest := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n == leader })
		waitFor(t, "a connection to the leader", func() bool { return pipelineAll(t, rest[0], []string{"before"}) })
		leader.stop(t)
		pipelineAll(t, rest[0], []string{"a", "b"})
		if got := sameLedgers(t, rest); !slices.Contains(got, "a") || !slices.Contains(got, "b") {
			t.Errorf("applied %q", got)
		}
	})
}

func TestWindowIgnoresBriefSlowdown(t *testing.T) {
	p, began := newPacer(1, time.Second), time.Now()
	for _, step := range []struct {
		at, rtt time.Duration
		open    bool
	}{
		{0, time.Millisecond, false},
		{time.Second, 4 * time.Millisecond, false},
		{2 * time.Second, 80 * time.Millisecond, true},
		{pipelineAfter, 4 * time.Millisecond, true},
	} {
		p.update(began.Add(step.at), timing.Conditions{Leader: 1, Voters: 3, Peers: []timing.Peer{{ID: 2, BaseRTT: step.rtt}}}, nil)
		if w := p.window.Load(); w.Entries > 1 != step.open {
			t.Errorf("at %v with an RTT of %v: %+v", step.at, step.rtt, w)
		}
	}
}

// With one of three servers down, both others must have synced a command before either applies it.
func TestBackgroundSyncAcknowledgesOnlyDurableWrites(t *testing.T) {
	t.Parallel()
	nodes, hosts := newSlowCluster(t, 3, steadyElection, func(c *Config) { c.backgroundSync = true })
	nodes[2].stop(t)
	for slow := range 2 {
		hosts[slow].sync.Store(int64(100 * time.Millisecond))
		for i, n := range nodes[:2] {
			submit(t, n, fmt.Sprint(slow, i))
			if applied, durable := n.log.applied.Load(), nodes[slow].log.durable.Load(); durable < applied {
				t.Errorf("node %d applied entry %d, which is not durable on node %d", i, applied, slow)
			}
		}
		hosts[slow].sync.Store(0)
	}
}

func TestSubmissionMayBeClosedTwice(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := newCluster(t, 1, func(*Config) {})[0]
		submit(t, n, "elects a leader")
		closed, _ := n.log.Pipeline([]byte("abandoned"))
		closed.Close()
		next, _ := n.log.Pipeline([]byte("next"))
		defer next.Close()
		closed.Close()
		other, _ := n.log.Pipeline([]byte("else"))
		defer other.Close()
		if next == other || !bytes.HasSuffix(next.(*submission).entry, []byte("next")) {
			t.Fatal("the second Close released another submission")
		}
		next.Send()
		if err := next.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

func TestLargeCommandIsNotResentWhileItIsInTheLog(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes, hosts := newSlowCluster(t, 3, steadyElection, func(c *Config) { c.NoOp = []byte("no-op") })
		hosts[0].setRate(bandwidthMin / 4) // the first copy times out
		large := strings.Repeat("x", 2*pack.EntryBytesMax)
		if err := nodes[1].log.Submit(t.Context(), []byte(large)); err != nil {
			t.Fatal(err)
		}
		hosts[0].setRate(0)
		submit(t, nodes[1], "last")
		got := sameLedgers(t, nodes)
		if copies := len(slices.DeleteFunc(slices.Clone(got), func(cmd string) bool { return cmd != large })); copies != 1 || !slices.Contains(got, "no-op") {
			t.Errorf("applied %.6q", got)
		}
	})
}
