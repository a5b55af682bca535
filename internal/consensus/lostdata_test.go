package consensus

import (
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/health"

	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

func TestALostDataDirectoryIsNoticedByTheOthers(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		for _, n := range nodes {
			submit(t, n, "booted "+string(rune('0'+n.cfg.ReplicaID)))
		}
		lost := nodes[2]
		lost.stop(t)
		if err := os.RemoveAll(lost.cfg.DataDir); err != nil {
			t.Fatal(err)
		}
		refusedFor(t, lost.open(), ReasonAmnesia, "server 3 has run before", "data was lost", "unused ID")
		submit(t, nodes[0], "the others go on")

		// The others restart too: what they know is in their log, and they say so when they have read it.
		for _, n := range nodes[:2] {
			n.stop(t)
		}
		startAll(t, nodes[:2])
		refusedFor(t, lost.open(), ReasonAmnesia, "server 3 has run before")
	})
}

// Without its list of members a server cannot ask the others. It founds a cluster of its own, and must not get into theirs.
func TestALostMemberThatIsStartedAloneStaysAlone(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		submit(t, nodes[0], "theirs")
		lost := nodes[2]
		lost.stop(t)
		if err := os.RemoveAll(lost.cfg.DataDir); err != nil {
			t.Fatal(err)
		}
		lost.cfg.Members = map[uint64]string{3: lost.cfg.RaftAddr}
		lost.start(t)
		submit(t, lost, "its own")
		waitFor(t, "the others' messages to be refused", func() bool {
			return strings.Contains(lost.lines.String(), "considers server 3 a member of its cluster")
		})
		waitFor(t, "the report of a split", func() bool {
			_, reported := lost.log.cfg.Problems.Has(health.ClusterSplit, 3)
			return reported
		})
		submit(t, nodes[0], "more of theirs")
		submit(t, lost, "more of its own")
		if got := lost.machine.list(); !slices.Equal(got, []string{"its own", "more of its own"}) || len(lost.log.Status().Members) != 1 {
			t.Errorf("server 3 has %q and the members %v", got, lost.log.Status().Members)
		}
	})
}

func TestLostMemberWithoutMembersDoesNotFoundACluster(t *testing.T) {
	for name, leader := range map[string]uint64{"follower": 1, "leader": 3} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				nodes := newCluster(t, 3, nil)
				submit(t, nodes[0], "theirs")
				lost := nodes[2]
				submit(t, lost, "caught up")
				if err := nodes[0].log.TransferLeadershipTo(t.Context(), leader); err != nil {
					t.Fatal(err)
				}
				lost.stop(t)
				if err := os.RemoveAll(lost.cfg.DataDir); err != nil {
					t.Fatal(err)
				}
				lost.cfg.Members, lost.cfg.Unlisted = nil, true
				for range 2 { // a supervisor restarts it
					refusedFor(t, lost.open(), ReasonAmnesia)
				}
				nodes[0].stop(t)
				nodes[1].stop(t)
				lost.start(t)
			})
		})
	}
}

func TestAReplicaThatOnlyVotedIsRememberedToo(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil) // no machine has heard of anybody
		lost := nodes[2]
		waitFor(t, "server 3 to be heard", func() bool {
			return nodes[0].log.transport.HasHeard(3) || nodes[1].log.transport.HasHeard(3)
		})
		lost.stop(t)
		if err := os.RemoveAll(lost.cfg.DataDir); err != nil {
			t.Fatal(err)
		}
		refusedFor(t, lost.open(), ReasonAmnesia)
	})
}

func TestAFirstStartWaitsForEveryMember(t *testing.T) {
	virtually(t, func(t *testing.T) {
		members := freeAddrs(t, 3)
		var nodes []*node
		for id := uint64(1); id <= 3; id++ {
			nodes = append(nodes, newNode(t, id, members))
		}
		interrupt := make(chan struct{})
		nodes[0].cfg.Interrupt = interrupt
		opened := make(chan error, 1)
		go func() { opened <- nodes[0].open() }()
		waitFor(t, "the progress line", func() bool { return strings.Contains(nodes[0].lines.String(), "first start: waiting for server 2") })
		lines := nodes[0].lines.String()
		for _, w := range []string{"server 2 (" + members[2] + ": connection refused)", "server 3 (" + members[3] + ": connection refused)"} {
			if !strings.Contains(lines, w) {
				t.Errorf("the progress line does not name %s:\n%s", w, lines)
			}
		}
		close(interrupt)
		refusedFor(t, <-opened, ReasonInterrupted, members[2])
		nodes[0].cfg.Interrupt = nil
		startAll(t, nodes)
		submit(t, nodes[0], "together")
	})
}

// Server 1 finishes its first start and is restarted before the others have finished theirs: it has a log, and cannot
// catch up without them, while they wait for its answer.
func TestAMemberRestartedDuringTheFirstStartOfTheOthersDoesNotBlockThem(t *testing.T) {
	t.Parallel()
	members := freeAddrs(t, 3)
	var nodes []*node
	for id := uint64(1); id <= 3; id++ {
		nodes = append(nodes, newNode(t, id, members))
	}
	var others sync.WaitGroup
	interrupt := make(chan struct{})
	// Servers 2 and 3 are up just long enough to answer server 1; they never get as far as running.
	hold := make([]*transport.Transport, 2)
	for i, n := range nodes[1:] {
		hold[i] = freshMember(t, n.cfg)
	}
	nodes[0].start(t)
	for _, h := range hold {
		h.Close()
	}
	nodes[0].stop(t)
	for _, n := range nodes[1:] {
		n.cfg.Interrupt = interrupt
	}
	errs := make([]error, 2)
	for i, n := range nodes[1:] {
		others.Go(func() { errs[i] = n.open() })
	}
	nodes[0].start(t)
	others.Wait()
	close(interrupt)
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
	submit(t, nodes[0], "together after all")
	sameLedgers(t, nodes)
}

func TestMembersOfAnotherClusterOrUnderAnotherNumberAreRefused(t *testing.T) {
	t.Parallel()
	members := freeAddrs(t, 2)
	n := newNode(t, 1, members)
	other := Config{ReplicaID: 2, RaftAddr: members[2], Cluster: "other", Members: members}
	h := freshMember(t, other)
	refusedFor(t, n.open(), ReasonCluster, `cluster "other"`, members[2])
	h.Close()

	other.Cluster, other.ReplicaID = "coxswain", 9
	defer freshMember(t, other).Close()
	refusedFor(t, n.open(), ReasonReplica, "server 9", "same list")
}
