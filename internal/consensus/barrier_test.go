package consensus

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/statemachine"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

func TestBarrierSeesWhatAnotherServerAcknowledged(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		for i := range 60 {
			writer, reader := nodes[i%3], nodes[(i+1+i/3%2)%3]
			cmd := fmt.Sprint("write ", i)
			submit(t, writer, cmd)
			barrierOn(t, reader)
			if list := reader.machine.list(); !slices.Contains(list, cmd) {
				t.Fatalf("server %d passed a barrier and has not seen %q of server %d", reader.cfg.ReplicaID, cmd, writer.cfg.ReplicaID)
			}
		}
	})
}

// tally is a Waiter that thousands can share.
type tally struct {
	left *atomic.Int64
	done chan error
}

func (w tally) BarrierDone(_ bool, err error) {
	if w.left.Add(-1) == 0 || err != nil {
		w.done <- err
	}
}

func TestTenThousandWaitersShareAFewReadIndexCalls(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		for _, n := range nodes {
			before := n.log.stats.barrierRounds.Get()
			left := new(atomic.Int64)
			left.Store(10_000)
			w := tally{left: left, done: make(chan error, 1)}
			for range 10_000 {
				n.log.Barrier(w)
			}
			if err := <-w.done; err != nil {
				t.Fatal(err)
			}
			if rounds := n.log.stats.barrierRounds.Get() - before; rounds > 200 {
				t.Errorf("server %d asked the leader %d times for 10,000 waiters", n.cfg.ReplicaID, rounds)
			}
		}
	})
}

func TestBarriersGoOnWhenTheLeaderDies(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		leader := leaderOf(t, nodes)
		survivors := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n == leader })
		leader.stop(t)
		start := time.Now()
		for _, n := range survivors {
			barrierOn(t, n)
		}
		t.Logf("both survivors read again after %v", time.Since(start).Round(time.Millisecond))
	})
}

// settled waits until a barrier of n needs no ReadIndex.
func settled(t *testing.T, n *node) {
	t.Helper()
	waitFor(t, "a barrier without ReadIndex", func() bool {
		rounds := n.log.stats.barrierRounds.Get()
		barrierOn(t, n)
		return n.log.stats.barrierRounds.Get() == rounds
	})
}

func TestBarriersAskAMajorityInOneRoundTrip(t *testing.T) {
	virtually(t, func(t *testing.T) {
		for _, size := range []int{2, 3, 5} {
			nodes := newCluster(t, size, nil)
			for _, n := range nodes {
				settled(t, n)
			}
			for i := range 20 {
				writer, reader := nodes[i%size], nodes[(i+1)%size]
				cmd := fmt.Sprint("write ", i)
				submit(t, writer, cmd)
				before := reader.log.stats.barrierQuestions.Get()
				barrierOn(t, reader)
				if !slices.Contains(reader.machine.list(), cmd) {
					t.Errorf("%d servers: %q was acknowledged and is not read", size, cmd)
				}
				if reader.log.stats.barrierQuestions.Get() == before {
					t.Logf("%d servers: barrier %d was confirmed by ReadIndex", size, i)
				}
			}
		}
	})
}

// Any server may be the one that a barrier asks, and may be gone.
func TestBarriersAskAnotherServerWhenOneIsGone(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		leader := leaderOf(t, nodes)
		settled(t, leader)
		next := nodes[leader.cfg.ReplicaID%3]
		next.stop(t)
		settled(t, leader)
		next.start(t)
		barrierOn(t, next)
		settled(t, next)
	})
}

// Reads on all servers see every write that was acknowledged before, while the leader and the members change.
func TestReadsSeeAcknowledgedWritesWhileMembersChange(t *testing.T) {
	testkit.SkipSlow(t)
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		ended := map[*node]<-chan error{}
		for _, n := range nodes {
			n.stop(t)
			ended[n] = recordFatal(n)
		}
		startAll(t, nodes)
		for _, n := range nodes {
			submit(t, n, fmt.Sprint("booted ", n.cfg.ReplicaID))
		}
		l := startLoad(t, nodes[0])
		var enough atomic.Bool
		var readers sync.WaitGroup
		reads, direct := new(atomic.Int64), func(n *node) int { return int(n.log.stats.barrierQuestions.Get()) }
		read := func(n *node) {
			log := n.log
			readers.Go(func() {
				for !enough.Load() {
					l.mu.Lock()
					newest := ""
					if len(l.acks) > 0 {
						newest = l.acks[len(l.acks)-1]
					}
					l.mu.Unlock()
					w := make(onceWaiter, 1)
					if log.Barrier(w); <-w != nil {
						return // removed
					}
					if newest != "" && !slices.Contains(n.machine.list(), newest) {
						t.Errorf("server %d passed a barrier without %q, acknowledged before", n.cfg.ReplicaID, newest)
						return
					}
					reads.Add(1)
				}
			})
		}
		for _, n := range nodes {
			read(n)
		}
		goOn := func() {
			t.Helper()
			at := reads.Load()
			waitFor(t, "reads to go on", func() bool { return reads.Load() > at+50 })
		}
		goOn()
		fourth := newJoiner(t, 4, nil)
		join(t, nodes[0], fourth)
		read(fourth)
		goOn()
		ctx, cancel := testContext()
		defer cancel()
		for _, to := range []uint64{2, 4, 3} {
			if err := nodes[0].log.TransferLeadershipTo(ctx, to); err != nil {
				t.Fatal(err)
			}
			goOn()
		}
		remove(t, nodes[0], 3) // the leader
		refusedFor(t, <-ended[nodes[2]], ReasonRemoved)
		nodes[2].stop(t)
		goOn()
		asked := direct(nodes[0]) + direct(nodes[1]) + direct(fourth)
		enough.Store(true)
		readers.Wait()
		l.check(t, nodes[0], nodes[1], fourth)
		if t.Logf("%d barriers, %d of them by a question", reads.Load(), asked); asked == 0 {
			t.Error("no barrier was confirmed by a question")
		}
	})
}

// watchedMachine calls applying before it applies anything.
type watchedMachine struct {
	*ledger
	applying func(newest uint64)
}

func (m watchedMachine) Apply(entries []Entry) {
	m.applying(entries[len(entries)-1].Index)
	m.ledger.Apply(entries)
}

// A client may see an effect while the leader still applies, and read on another server next.
func TestAnAnswerCoversWhatIsBeingApplied(t *testing.T) {
	l := new(Log)
	l.reads.Lead(2, 4)
	l.machine = watchedMachine{newLedger(), func(newest uint64) {
		a := l.reads.Answer(func() uint64 { return 2 }, func() (uint64, map[uint64]string) { return 1, map[uint64]string{1: "an address"} })
		if !a.Leads || a.Index != newest {
			t.Errorf("entry %d is being applied, and the answer is %+v", newest, a)
		}
	}}
	r := l.newReplica(shardID, 1)
	for _, part := range [][]statemachine.Entry{{{Index: 4, Cmd: []byte("a")}}, {{Index: 5, Cmd: []byte("b")}, {Index: 6, Cmd: []byte("c")}}} {
		if _, err := r.Update(part); err != nil {
			t.Fatal(err)
		}
	}
}
