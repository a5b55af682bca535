package consensus

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/vfs"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// failingHost loses power during its first write to the log.
type failingHost struct {
	disk.OSFS
	writing chan struct{} // offered a value when that write begins
	release chan struct{} // closed to let the old process shut down
	off     atomic.Bool
}

// Open reads the log as slowly as after a reboot, so that a waiting proposal joins the Raft step
// in which the replica elects itself.
func (h *failingHost) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if strings.HasSuffix(name, ".log") {
		time.Sleep(time.Millisecond)
	}
	return h.OSFS.Open(name, opts...)
}

func (h *failingHost) OpenFile(name string, flag int, mode fs.FileMode) (disk.File, error) {
	f, err := h.OSFS.OpenFile(name, flag, mode)
	if flag&os.O_CREATE == 0 || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return failingFile{f, h}, err
}

func (h *failingHost) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	return failingConn{conn, h}, err
}

type failingFile struct {
	disk.File
	host *failingHost
}

func (f failingFile) WriteAt(p []byte, at int64) (int, error) {
	trySend(f.host.writing, struct{}{})
	<-f.host.release
	return f.File.WriteAt(p, at)
}

type failingConn struct {
	net.Conn
	host *failingHost
}

func (c failingConn) Write(p []byte) (int, error) {
	if c.host.off.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

// A sole voter that loses power before it has saved its term leads that term again. An observer
// could not tell the entries of the two leaderships apart.
func TestSoleVoterSendsNoEntryOfAnUnsavedTerm(t *testing.T) {
	t.Parallel()
	voter, observer := newNode(t, 1, freeAddrs(t, 1)), newJoiner(t, 2, nil)
	voter.start(t)
	addBy(t, voter.log.AddObserver, observer)
	submit(t, voter, "before")
	barrierOn(t, observer)
	voter.stop(t)

	host := &failingHost{OSFS: disk.NewOSFS(), writing: make(chan struct{}, 1), release: make(chan struct{})}
	voter.cfg.fileSystem, voter.cfg.Dial = host, host.dial
	term := observer.log.durable.Term()
	voter.start(t)
	go voter.log.Submit(t.Context(), []byte("lost"))
	<-host.writing
	brief, cancel := context.WithTimeout(t.Context(), electionTicks*tickDefault)
	defer cancel()
	if testkit.Wait(brief, func() bool { return observer.log.durable.Term() > term }) == nil {
		t.Error("the observer has entered a term that the voter has not saved")
	}

	host.off.Store(true)
	observer.stop(t)
	left := testkit.CopyLiveDir(t, voter.cfg.DataDir)
	close(host.release)
	voter.stop(t)
	putBack(t, voter, left)
	voter.cfg.fileSystem, voter.cfg.Dial = nil, nil
	voter.start(t)
	submit(t, voter, "acknowledged")
	observer.start(t)
	sameLedgers(t, []*node{voter, observer})
}

func TestMembershipChangeSurvivesRestart(t *testing.T) {
	t.Parallel()
	runVirtually(t, "from two voters to one", func(t *testing.T) {
		nodes := newCluster(t, 2, func(c *Config) { c.Fatal = func(error) {} })
		remove(t, nodes[0], 2)
		nodes[1].stop(t)
		nodes[0].stop(t)
		nodes[0].start(t)
		submit(t, nodes[0], "alone")
	})
	runVirtually(t, "from two voters to three", func(t *testing.T) {
		nodes := append(newCluster(t, 2, nil), newJoiner(t, 3, nil))
		join(t, nodes[0], nodes[2])
		for _, n := range nodes {
			waitFor(t, "the promotion", func() bool { return len(n.log.Status().Members) == 3 })
		}
		restartWithoutLeader(t, nodes)
	})
	runVirtually(t, "from four voters to three", func(t *testing.T) {
		nodes := newCluster(t, 4, func(c *Config) { c.Fatal = func(error) {} })
		leader := leaderOf(t, nodes)
		gone := nodes[leader.cfg.ReplicaID%4]
		remove(t, leader, gone.cfg.ReplicaID)
		gone.stop(t)
		restartWithoutLeader(t, without(nodes, gone))
	})
}

func without(nodes []*node, excluded *node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n == excluded })
}

// restartWithoutLeader stops three voters, and requires the two followers to continue alone.
func restartWithoutLeader(t *testing.T, nodes []*node) {
	t.Helper()
	leader := leaderOf(t, nodes)
	leader.stop(t)
	followers := without(nodes, leader)
	for _, n := range followers {
		n.stop(t)
	}
	startAll(t, followers)
	submit(t, followers[0], "without the leader")
}

// Dragonboat never confirms a ReadIndex that is pending when the last other voter is removed, and
// sends non-voters no heartbeats while one is pending.
func TestServerJoinsAfterShrinkingToOneVoter(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 2, func(c *Config) { c.Fatal = func(error) {} })
		leader := leaderOf(t, nodes)
		other := without(nodes, leader)[0]
		reading, stop := context.WithCancel(t.Context())
		var readers sync.WaitGroup
		readers.Go(func() {
			for ticks := time.Tick(100 * time.Microsecond); reading.Err() == nil; <-ticks {
				leader.log.raft.readIndex(time.Second)
			}
		})
		remove(t, leader, other.cfg.ReplicaID)
		stop()
		readers.Wait()
		other.stop(t)
		fresh := newJoiner(t, 3, nil)
		join(t, leader, fresh)
		barrierOn(t, fresh)
	})
}

// A leader that committed its own removal would exit as the only server that knows of the commit.
func TestLeaderHandsOverInsteadOfCommittingItsRemoval(t *testing.T) {
	t.Parallel()
	for _, voters := range []int{2, 5} {
		runVirtually(t, fmt.Sprint(voters, " voters"), func(t *testing.T) {
			nodes, hosts := newSlowCluster(t, voters, 0, packs, func(c *Config) { c.Fatal = func(error) {} })
			leader, survivor := nodes[0], nodes[1]
			for _, h := range hosts {
				h.setDelay(5 * time.Millisecond)
			}
			keepWriting(t, survivor.log, 7*time.Millisecond, constant("write"))
			m, err := leader.log.roster.read(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			term, began := leader.log.durable.Term(), time.Now()
			leader.log.raft.use(func(host *dragonboat.NodeHost) {
				_, err = host.RequestDeleteReplica(shardID, leader.cfg.ReplicaID, m.change, time.Second)
			})
			if err != nil {
				t.Fatal(err)
			}
			waitFor(t, "the removal", func() bool { return len(survivor.log.Status().Members) < voters })
			if survivor.log.durable.Term() == term {
				t.Error("the removal was committed under the removed leader")
			}
			if submit(t, survivor, "afterwards"); time.Since(began) > time.Second {
				t.Errorf("writes paused for %v of virtual time", time.Since(began))
			}
		})
	}
}

func TestConfirmedPromotionSurvivesTheLeader(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes, hosts := newSlowCluster(t, 2, 0)
		leader, network := nodes[0], hosts[0].network
		third := newJoiner(t, 3, func(c *Config) { c.Listen, c.Dial = network.Host("ports").Listen, network.Host("third").Dial })
		hosts[0].setDelay(20 * time.Millisecond)
		addBy(t, leader.log.AddMember, third)
		waitFor(t, "the promotion", func() bool { return len(leader.log.Status().Members) == 3 })
		if err := leader.log.PromoteObserver(t.Context(), 3); err != nil {
			t.Fatal(err)
		}
		network.Stall(hosts[0].out)
		leader.stop(t)
		submit(t, nodes[1], "without the leader")
	})
}

func TestRemovedMemberExitsWithoutTheCommit(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes, hosts := newSlowCluster(t, 2, 0)
		leader, network := nodes[0], hosts[0].network
		observer := newJoiner(t, 3, func(c *Config) { c.Listen, c.Dial = network.Host("third").Listen, network.Host("third").Dial })
		ended := recordFatal(observer)
		addBy(t, leader.log.AddObserver, observer)

		hosts[0].setDelay(50 * time.Millisecond) // the commit is late, but the entry is not
		result := make(chan error, 1)
		go func() { result <- leader.log.RemoveMember(t.Context(), 3) }()
		waitFor(t, "the entry", func() bool { return observer.log.durable.OwnRemoval() != 0 })
		network.Stall(memnet.Path{From: hosts[0].out.From, To: "third"})
		if err := <-result; err != nil {
			t.Fatal(err)
		}
		removed := time.Now()
		refusedFor(t, <-ended, ReasonRemoved)
		if took := time.Since(removed); took > 3*rosterTicks*tickDefault {
			t.Errorf("the removed member ran for another %v of virtual time", took)
		}
	})
}

// Callers add to the map, also on a joining replica, which knows no voters yet.
func TestVotersIsNeverNil(t *testing.T) {
	if new(raftHost).voters() == nil {
		t.Error("got a nil map")
	}
}

// keepReadIndexPending makes sure that a ReadIndex is pending at each of the leader's heartbeats.
func keepReadIndexPending(t *testing.T, leader *node, hosts []*slowHost) {
	for _, h := range hosts {
		h.setDelay(10 * time.Millisecond)
	}
	var reader sync.WaitGroup
	t.Cleanup(reader.Wait)
	reader.Go(func() {
		for ticks := time.Tick(7 * time.Millisecond); t.Context().Err() == nil; <-ticks {
			leader.log.raft.readIndex(time.Second)
		}
	})
}

// Dragonboat sends non-voters no heartbeats while a ReadIndex is pending, and resends a lost append
// only after a heartbeat response.
func TestNonVoterIsServedDuringReadIndexes(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes, hosts := newSlowCluster(t, 3, 0)
		leader, host := nodes[0], hosts[0].network.Host("ports")
		observer := newJoiner(t, 4, func(c *Config) { c.Listen, c.Dial = host.Listen, host.Dial })
		keepReadIndexPending(t, leader, hosts)
		patience, cancel := testContext()
		defer cancel()
		observer.cfg.Interrupt = patience.Done()
		addBy(t, leader.log.AddObserver, observer)

		// A new leader has never sent the observer a message, and the log is idle.
		observer.stop(t)
		keepReadIndexPending(t, nodes[1], hosts)
		if err := leader.log.TransferLeadershipTo(t.Context(), nodes[1].cfg.ReplicaID); err != nil {
			t.Fatal(err)
		}
		submit(t, nodes[1], "while the observer is down")
		observer.start(t)
		barrierOn(t, observer)
	})
}

func TestRepeatedRemovalIsConfirmed(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes, hosts := newSlowCluster(t, 3, 0, func(c *Config) { c.Fatal = func(error) {} })
		leader, survivor, removed := nodes[0], nodes[1], nodes[2].cfg.ReplicaID
		hosts[0].setDelay(20 * time.Millisecond)
		m, err := leader.log.roster.read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		// This is as far as a call gets that gives up before the confirmation.
		err = leader.log.withHost(t.Context(), func(ctx context.Context, host *dragonboat.NodeHost) error {
			return host.SyncRequestDeleteReplica(ctx, shardID, removed, m.change)
		})
		if err != nil {
			t.Fatal(err)
		}
		hosts[1].setDelay(50 * time.Millisecond)
		removal := leader.log.durable.Load()
		refusedFor(t, leader.log.RemoveMember(t.Context(), removed), ReasonRemoved, "removed already")
		if synced := survivor.log.durable.Load(); synced <= removal {
			t.Errorf("the survivor has synced entry %d, and no confirmation of the removal at %d", synced, removal)
		}
	})
}
