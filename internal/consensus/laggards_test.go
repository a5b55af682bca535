package consensus

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// hookedMachine calls before ahead of each Apply.
type hookedMachine struct {
	*ledger
	before func([]Entry)
}

func (m hookedMachine) Apply(entries []Entry) {
	m.before(entries)
	m.ledger.Apply(entries)
}

// restartWith restarts a replica with a hookedMachine.
func (n *node) restartWith(t *testing.T, before func([]Entry)) {
	t.Helper()
	n.stop(t)
	n.startWith(t, before)
}

func (n *node) startWith(t *testing.T, before func([]Entry)) {
	t.Helper()
	n.machine = newLedger()
	var err error
	if n.log, err = Open(n.cfg, hookedMachine{n.machine, before}); err != nil {
		t.Fatal(err)
	}
}

// keepWriting proposes a command at every interval, without waiting, until the test ends.
func keepWriting(t *testing.T, log *Log, interval time.Duration, cmd func() string) {
	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	writer.Go(func() {
		for ticks := time.Tick(interval); t.Context().Err() == nil; <-ticks {
			s, _ := log.Pipeline([]byte(cmd()))
			s.Send()
			s.Close()
		}
	})
}

func constant(cmd string) func() string { return func() string { return cmd } }

// A snapshot takes 6 s to reach the follower, and the leader writes one every 2 s.
func TestCatchUpOutlastsSnapshots(t *testing.T) {
	virtually(t, func(t *testing.T) {
		const stateBytes, bytesPerSecond = 600_000, 100_000
		network := newNetwork()
		nodes := newCluster(t, 3, func(c *Config) {
			host := network.Host(c.RaftAddr)
			c.SnapshotEntries, c.Listen, c.Dial = 50, host.Listen, host.Dial
		})
		leader := leaderOf(t, nodes)
		late := without(nodes, leader)[0]
		late.stop(t)
		network.SetBandwidth(memnet.Path{From: leader.cfg.RaftAddr, To: late.cfg.RaftAddr}, bytesPerSecond)
		state := make([]byte, stateBytes)
		rand.NewChaCha8([32]byte{}).Read(state)
		submit(t, leader, string(state))
		keepWriting(t, leader.log, 40*time.Millisecond, constant("write"))
		waitFor(t, "a snapshot", func() bool { return leader.log.stats.snapshotsCreated.Get() > 0 })

		late.start(t)
		barrierOn(t, late)
		if sent := strings.Count(leader.lines.String(), "sending a snapshot"); sent != 1 {
			t.Errorf("the leader sent %d snapshots, want 1", sent)
		}
	})
}

// It runs in real time, because other goroutines wait for a mutex that is held during Apply.
func TestServerWithSteadyLagBecomesReady(t *testing.T) {
	t.Parallel()
	const lag = 2 * time.Second // longer than any attempt at a ReadIndex
	nodes := newCluster(t, 3, nil)
	leader := leaderOf(t, nodes)
	late := without(nodes, leader)[0]
	keepWriting(t, leader.log, 20*time.Millisecond, func() string { return fmt.Sprint(time.Now().Add(lag).UnixNano()) })
	late.restartWith(t, func(entries []Entry) {
		var due int64
		if _, err := fmt.Sscan(string(entries[len(entries)-1].Cmd), &due); err == nil && t.Context().Err() == nil {
			time.Sleep(time.Until(time.Unix(0, due)))
		}
	})
	barrierOn(t, late)
}

func TestSlowObserverDoesNotStopWrites(t *testing.T) {
	virtually(t, func(t *testing.T) {
		const queueBytes, commandBytes = 1 << 20, 32 << 10
		voter := newNode(t, 1, freeAddrs(t, 1))
		voter.cfg.QueueBytes = queueBytes
		voter.start(t)
		observer := newJoiner(t, 2, func(c *Config) { c.QueueBytes = queueBytes })
		addBy(t, voter.log.AddObserver, observer)
		stuck, resume := context.WithCancel(t.Context())
		defer resume()
		observer.restartWith(t, func(entries []Entry) {
			if len(entries[0].Cmd) == commandBytes {
				<-stuck.Done()
			}
		})
		waitFor(t, "the membership", func() bool { return observer.log.roster.newest.Load() != nil })

		ticks := time.Tick(tickDefault)
		for range 4 * queueBytes / commandBytes {
			<-ticks
			began := time.Now()
			if submit(t, voter, strings.Repeat("x", commandBytes)); time.Since(began) > tickDefault {
				t.Fatalf("a write took %v of virtual time", time.Since(began))
			}
		}
		if backlog := observer.log.durable.Backlog(); backlog > queueBytes {
			t.Errorf("the observer holds %d bytes, more than its limit of %d", backlog, queueBytes)
		}
		resume()
		sameLedgers(t, []*node{voter, observer})
	})
}

// A snapshot that conflicts with a follower's log replaces all of it, also after a restart.
func TestSnapshotDiscardsAConflictingTail(t *testing.T) {
	virtually(t, func(t *testing.T) {
		const tail = 50
		nodes := newCluster(t, 3, nil)
		old := leaderOf(t, nodes)
		rest := without(nodes, old)
		for _, n := range rest {
			n.stop(t)
		}
		end := old.log.durable.Load() + tail
		for range tail {
			s, _ := old.log.Pipeline([]byte("never committed"))
			s.Send()
			s.Close()
		}
		waitFor(t, "the tail", func() bool { return old.log.durable.Load() >= end })
		old.stop(t)

		startAll(t, rest)
		for i := range tail / 5 {
			submit(t, rest[0], fmt.Sprint("committed ", i))
		}
		for _, n := range rest {
			barrierOn(t, n)
			n.log.snapshotWriter.write(true)
		}
		old.start(t)
		if barrierOn(t, old); old.machine.recoveries() == 0 {
			t.Fatal("no snapshot was sent")
		}
		old.stop(t)
		old.start(t)
		if _, last, err := old.log.durable.ReadEnd(shardID, old.cfg.ReplicaID); err != nil || last.Index >= end {
			t.Errorf("the log ends with entry %d of term %d (%v), which the snapshot has replaced", last.Index, last.Term, err)
		}
	})
}

func TestTransferUnderLoadTakesAFewRoundTrips(t *testing.T) {
	testkit.SkipSlow(t)
	virtually(t, func(t *testing.T) {
		const rtt = 40 * time.Millisecond
		nodes, hosts := newSlowCluster(t, 3, 0, packs)
		for _, n := range nodes {
			n.restartWith(t, func(entries []Entry) {
				if string(entries[0].Cmd) == "write" {
					time.Sleep(time.Millisecond)
				}
			})
		}
		for i, n := range nodes {
			waitFor(t, "the membership", func() bool { return n.log.roster.newest.Load() != nil })
			hosts[i].setDelay(rtt / 2)
		}
		for _, n := range nodes {
			keepWriting(t, n.log, 7*time.Millisecond, constant("write"))
		}
		ticks := time.Tick(10 * rtt)
		for range 10 {
			<-ticks
			leader, began := leaderOf(t, nodes), time.Now()
			if !leader.log.adapter.stepAside(leader.cfg.ReplicaID%3+1) || time.Since(began) > 4*rtt {
				t.Errorf("server %d has not stepped down within four round trips: %v", leader.cfg.ReplicaID, time.Since(began))
			}
		}
	})
}

func TestTransferToAnUnfitVoterDoesNotPauseWrites(t *testing.T) {
	t.Parallel()
	for name, disable := range map[string]func(t *testing.T, leader, target *node){
		"stopped": func(t *testing.T, _, target *node) { target.stop(t) },
		"stuck in Apply": func(t *testing.T, leader, target *node) {
			target.restartWith(t, func(entries []Entry) {
				if string(entries[0].Cmd) == "stick" {
					<-t.Context().Done()
				}
			})
			waitFor(t, "the membership", func() bool { return target.log.roster.newest.Load() != nil })
			submit(t, leader, "stick")
			waitFor(t, "its report", func() bool { return leader.log.peers.info(target.cfg.ReplicaID).ApplyLag > time.Second })
		},
	} {
		runVirtually(t, name, func(t *testing.T) {
			nodes := newCluster(t, 3, packs)
			leader := leaderOf(t, nodes)
			target := without(nodes, leader)[0]
			disable(t, leader, target)
			transfer, cancel := context.WithTimeout(t.Context(), 5*electionTicks*tickDefault)
			defer cancel()
			failed := make(chan error, 1)
			go func() { failed <- leader.log.TransferLeadershipTo(transfer, target.cfg.ReplicaID) }()
			for ticks := time.Tick(tickDefault); transfer.Err() == nil; <-ticks {
				began := time.Now()
				if submit(t, leader, "write"); time.Since(began) > tickDefault {
					t.Fatalf("a write took %v of virtual time", time.Since(began))
				}
			}
			if err := <-failed; err == nil {
				t.Error("the transfer succeeded")
			}
		})
	}
}

func TestObserverRemovesTheLeaderWhileAVoterIsDown(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 4, func(c *Config) { c.Fatal = func(error) {} })
		observer := newJoiner(t, 5, nil)
		addBy(t, nodes[0].log.AddObserver, observer)
		leader := leaderOf(t, nodes)
		without(nodes, leader)[0].stop(t)
		remove(t, observer, leader.cfg.ReplicaID)
	})
}

// The schedule keeps what followers need, unless that exceeds its budget.
func TestSnapshotScheduleHoldsEntriesWithinItsBudget(t *testing.T) {
	const entryBytes, entries = snapshotBytesMin / 1000, 5000
	const budget = retainedIntervals * 1000
	s := snapshotSchedule{wake: make(chan struct{}, 1)}
	for index := uint64(1); index <= entries; index++ {
		s.apply(index, entryBytes, 0)
	}
	for _, c := range []struct {
		name      string
		positions []uint64
		want      uint64
	}{
		{"no follower", nil, 0},
		{"within the overhead", []uint64{entries - 10}, 0},
		{"the furthest behind", []uint64{entries - 1000, entries - 2900, entries}, entries - 2900},
		{"beyond the budget", []uint64{entries - budget - 1, entries - 1000}, entries - 1000},
	} {
		if got := s.held(c.positions, s.overhead()); got != c.want {
			t.Errorf("%s: got index %d, want %d", c.name, got, c.want)
		}
	}
}
