package consensus

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/internal/timing"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// steadyElection is the election timeout of tests that forbid elections. The injected delays exceed
// it twice over. realSteadyElection is the same in real time, where a busy machine must not reach it.
const steadyElection, realSteadyElection = time.Second, 4 * time.Second

// forbidElections returns a function that fails the test if n's term has changed.
func forbidElections(t *testing.T, n *node) func() {
	before := n.log.Status().Term
	return func() {
		if after := n.log.Status().Term; after != before {
			t.Errorf("the term rose from %d to %d", before, after)
		}
	}
}

// awaitMetric waits until a sample of n whose name starts with prefix is at least least.
func awaitMetric(t *testing.T, n *node, prefix string, least time.Duration) {
	t.Helper()
	sample := regexp.MustCompile(`(?m)^` + prefix + `\S* (\S+)$`)
	waitFor(t, prefix, func() bool {
		var text strings.Builder
		n.log.WriteMetrics(&text)
		return slices.ContainsFunc(sample.FindAllStringSubmatch(text.String(), -1), func(m []string) bool {
			seconds, err := strconv.ParseFloat(m[1], 64)
			return err == nil && seconds >= least.Seconds()
		})
	})
}

func TestSlowDisksElectLeader(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	nodes, hosts := newSlowCluster(t, 3, 0)
	for _, h := range hosts {
		h.sync.Store(int64(400 * time.Millisecond))
	}
	nodes[0].stop(t)
	submit(t, nodes[1], "after the failover")
	sameLedgers(t, nodes[1:])
	awaitMetric(t, nodes[1], "coxswain_fsync_seconds", time.Nanosecond)
}

func TestDistantServersReadAndElectLeader(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes, hosts := newSlowCluster(t, 3, 0)
		const delay = 250 * time.Millisecond
		for _, h := range hosts {
			h.setDelay(delay)
		}
		follower := nodes[1].log
		waitFor(t, "the measurement", func() bool {
			got := follower.Timing()
			return got.PeerRTTSeconds[nodes[0].cfg.ReplicaID] >= delay.Seconds() && got.ElectionTimeoutSeconds > 2*delay.Seconds()
		})
		awaitMetric(t, nodes[1], "coxswain_peer_rtt_seconds", delay)
		before := follower.stats.barrierQuestions.Get()
		waitFor(t, "a read in one round trip", func() bool {
			barrierOn(t, nodes[1])
			return follower.stats.barrierQuestions.Get() > before
		})
		nodes[0].stop(t)
		submit(t, nodes[1], "after the failover")
		sameLedgers(t, nodes[1:])
	})
}

func TestLargeEntryOnNarrowLinkKeepsLeader(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes, hosts := newSlowCluster(t, 3, steadyElection)
		defer forbidElections(t, nodes[1])()
		hosts[0].setRate(400_000)
		submit(t, nodes[0], strings.Repeat("x", 1<<20))
		sameLedgers(t, nodes)
		if n := nodes[0].log.stats.proposals.Get(); n != 1 {
			t.Errorf("the entry was proposed %d times", n)
		}
	})
}

func TestCatchUpOnNarrowLinkSendsEntriesOnce(t *testing.T) {
	testkit.SkipSlow(t)
	virtually(t, func(t *testing.T) {
		nodes, hosts := newSlowCluster(t, 3, steadyElection)
		nodes[2].stop(t)
		const entries, size = 120, 100_000 // more than the flow-control window
		for i := range entries {
			submit(t, nodes[0], fmt.Sprint(i, strings.Repeat("x", size)))
		}
		defer forbidElections(t, nodes[1])()
		hosts[0].setRate(8 << 20)
		hosts[0].sent.Store(0)
		nodes[2].start(t)
		sameLedgers(t, nodes)
		// One chunk may arrive before the follower accepts messages.
		if sent := hosts[0].sent.Load(); sent > entries*size*5/4 {
			t.Errorf("the leader sent %d bytes for a backlog of %d", sent, entries*size)
		}
	})
}

func TestReturningFollowerKeepsLeader(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	nodes, hosts := newSlowCluster(t, 3, realSteadyElection)
	defer forbidElections(t, nodes[1])()
	nodes[2].stop(t)
	const entries = 100 // a round trip carries only four, and is slow on a busy machine
	for i := range entries {
		submit(t, nodes[0], fmt.Sprint(i))
	}
	hosts[0].read.Store(int64(2 * realSteadyElection / entries))
	nodes[2].start(t)
	sameLedgers(t, nodes)
}

func TestSlowLeaderStepsAside(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	nodes, hosts := newSlowCluster(t, 3, realSteadyElection)
	hosts[0].sync.Store(int64(150 * time.Millisecond))
	waitFor(t, "another leader", func() bool {
		submit(t, nodes[1], "load")
		return !nodes[0].log.IsLeader()
	})
	if !strings.Contains(nodes[0].lines.String(), "transferring leadership") {
		t.Error("the leader was replaced without a transfer")
	}
}

func TestHungLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	nodes, hosts := newSlowCluster(t, 3, 0)
	func() {
		hosts[0].hang.Lock()
		defer hosts[0].hang.Unlock()
		submit(t, nodes[1], "while the disk hangs")
		waitFor(t, "the stall to be detected", nodes[0].log.DiskStalled)
	}()
	sameLedgers(t, nodes)
	if nodes[0].log.DiskStalled() {
		t.Error("the stall outlasts the sync")
	}
}

func TestElectionTimerControlsDragonboat(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes, _ := newSlowCluster(t, 1, 0)
		l := nodes[0].log
		waitFor(t, "Raft to adopt a longer timeout", func() bool {
			l.pacer.update(time.Now(), timing.Conditions{Sync: time.Second}, l.peers.survived)
			l.raft.timer.mu.Lock()
			defer l.raft.timer.mu.Unlock()
			return *l.raft.timer.elapsed > 2*electionTicks // a leader resets it at each timeout
		})
	})
}

func TestPacerBacksOffOnlyAfterMisfires(t *testing.T) {
	const least = 200 * time.Millisecond
	for name, tc := range map[string]struct {
		views           [][2]uint64 // leader and term, as server 1 sees them
		alive, backsOff bool
	}{
		"leaders crash":       {[][2]uint64{{2, 2}, {0, 2}, {0, 3}, {3, 3}, {0, 3}, {2, 4}}, false, false},
		"leaders are starved": {[][2]uint64{{2, 2}, {0, 2}, {0, 3}, {3, 3}, {0, 3}, {2, 4}}, true, true},
		"transfers":           {[][2]uint64{{1, 2}, {0, 3}, {2, 3}, {0, 4}, {1, 4}, {0, 5}, {3, 5}}, true, false},
		"split votes":         {[][2]uint64{{0, 1}, {0, 2}, {0, 3}, {0, 4}}, false, true},
		"quorum checks fail":  {[][2]uint64{{1, 2}, {0, 2}, {1, 3}, {0, 3}}, false, true},
	} {
		p, now := newPacer(1, least), time.Now()
		for _, v := range tc.views {
			p.leaderChanged(now, v[0], v[1])
			p.update(now, timing.Conditions{}, func(uint64, time.Time) bool { return tc.alive })
		}
		if got := p.electionTimeout(); got > least != tc.backsOff {
			t.Errorf("%s: election timeout %v", name, got)
		}
	}
}

// Overlapping barriers see every earlier write, also across changes of leader.
func TestOverlappingBarriersAreLinearizable(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	nodes, hosts := newSlowCluster(t, 3, 0)
	for i, h := range hosts {
		h.setDelay(time.Duration(10+10*i) * time.Millisecond)
	}
	hosts[2].sync.Store(int64(60 * time.Millisecond)) // lags, and falls back to ReadIndex
	var acknowledged atomic.Int64
	var readers sync.WaitGroup
	ctx, stop := testContext()
	defer readers.Wait()
	defer stop()
	for i := range 24 {
		readers.Go(func() {
			n := nodes[i%3]
			for want := int64(0); n.log.Ready(ctx) == nil; want = acknowledged.Load() {
				if got := len(n.machine.list()); int64(got) < want {
					t.Errorf("server %d has %d of %d acknowledged commands", n.cfg.ReplicaID, got, want)
				}
				time.Sleep(time.Duration(i) * time.Millisecond) // spreads the arrivals
			}
		})
	}
	waitFor(t, "rounds to overlap", func() bool { return len(nodes[2].log.barrier.overlapping) > 0 })
	for i := range 60 {
		submit(t, nodes[i%2], fmt.Sprint(i))
		if acknowledged.Add(1)%20 == 10 {
			if err := leaderOf(t, nodes).log.TransferLeadership(ctx); err != nil {
				t.Fatal(err)
			}
		}
	}
}
