package consensus

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// putBack replaces the data directory of a stopped server by a copy.
func putBack(t *testing.T, n *node, from string) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(n.cfg.DataDir), os.CopyFS(n.cfg.DataDir, os.DirFS(from))); err != nil {
		t.Fatal(err)
	}
}

// register makes a start known to the replicated state, as a server does before it serves clients.
func register(t *testing.T, n *node) {
	t.Helper()
	submit(t, n, fmt.Sprint("booted ", n.cfg.ReplicaID, " ", n.log.Boot()))
}

// outdatedCopy copies the data directory of a server that has stopped, and starts the server again.
func outdatedCopy(t *testing.T, n *node) (dir string) {
	t.Helper()
	register(t, n)
	n.stop(t)
	dir = testkit.CopyLiveDir(t, n.cfg.DataDir)
	n.start(t)
	register(t, n)
	return dir
}

// ends starts a server that must not run, and returns why it does not: at once, or when the others answer late.
func ends(t *testing.T, n *node) error {
	t.Helper()
	late := make(chan error, 1)
	n.cfg.Fatal = func(err error) {
		select {
		case late <- err:
		default: // the first one counts
		}
	}
	if err := n.open(); err != nil {
		return err
	}
	defer n.stop(t)
	select {
	case err := <-late:
		return err
	case <-time.After(time.Minute):
		return errors.New("it runs")
	}
}

func TestACopyFromBeforeALaterStartIsRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		old := nodes[2]
		copied := outdatedCopy(t, old)
		newest := old.log.Boot()
		submit(t, nodes[0], "acknowledged")
		sameLedgers(t, nodes)
		for _, n := range nodes {
			n.stop(t)
		}
		startAll(t, nodes[:2]) // they know of the start from their log only
		putBack(t, old, copied)
		for range 2 { // also when it is tried again
			refusedFor(t, ends(t, old), ReasonAmnesia, "is an older copy", "knows that server 3 has since been started", fmt.Sprint(newest), "unused ID")
		}
	})
}

func TestACopyOfARunningServerIsRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		register(t, nodes[2])
		nodes[2].stop(t)
		copied := testkit.CopyLiveDir(t, nodes[2].cfg.DataDir) // as if it had been made at the beginning of the next start
		nodes[2].start(t)
		for i := range 10 {
			submit(t, nodes[i%3], fmt.Sprint("acknowledged ", i))
		}
		sameLedgers(t, nodes)
		nodes[2].stop(t)
		putBack(t, nodes[2], copied)
		refusedFor(t, ends(t, nodes[2]), ReasonAmnesia, "is an older copy", "knows that server 3 ha", "and this log ends")
	})
}

// The other members are away when the copy starts. It notices what it is when they come back, and ends.
func TestACopyThatStartsAloneEndsWhenTheOthersCome(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		old := nodes[2]
		copied := outdatedCopy(t, old)
		sameLedgers(t, nodes)
		for _, n := range nodes {
			n.stop(t)
		}
		putBack(t, old, copied)
		ended := make(chan error, 1)
		old.cfg.Fatal = func(err error) { ended <- err }
		old.start(t)
		for _, n := range nodes[:2] {
			n.start(t)
		}
		refusedFor(t, <-ended, ReasonAmnesia, "is an older copy", "has since been started")
	})
}

// A copy that keeps running can vote for a peer that knows nothing of the rollback.
func TestRollbackGuardStopsReplicaDuringMembershipQuery(t *testing.T) {
	virtually(t, func(t *testing.T) {
		stopped := make(chan error, 1)
		nodes := newCluster(t, 3, func(c *Config) { c.Fatal = func(err error) { stopped <- err } })
		leader := leaderOf(t, nodes)
		submit(t, leader, "first")
		for _, n := range without(nodes, leader) {
			n.stop(t)
		}
		leader.log.roster.noteChange()
		synctest.Wait() // the query now waits for a quorum

		began, refusal := time.Now(), errors.New("older copy")
		leader.log.guard.stop(refusal)
		if err := <-stopped; err != refusal || time.Since(began) > 0 {
			t.Errorf("stopped after %v with %q, want %q at once", time.Since(began), err, refusal)
		}
	})
}

// slowMachine applies nothing until it is released, like one that has a long log to read.
type slowMachine struct {
	*ledger
	released chan struct{}
}

func (m slowMachine) Apply(entries []Entry) {
	<-m.released
	m.ledger.Apply(entries)
}

// All servers were killed. The only other member that runs has not read its log yet, but knows what the copy lacks.
// It runs in real time, because Apply blocks under a mutex.
func TestACopyIsRefusedByAMemberThatHasNotReadItsLog(t *testing.T) {
	t.Parallel()
	t.Run("initial member", func(t *testing.T) {
		t.Parallel()
		refusedBeforeReplay(t, newCluster(t, 3, nil))
	})
	t.Run("joined voter", func(t *testing.T) {
		t.Parallel()
		nodes, joined := newCluster(t, 2, nil), newJoiner(t, 3, nil)
		submit(t, nodes[0], "before the addition") // the replay blocks here
		join(t, nodes[0], joined)
		refusedBeforeReplay(t, append(nodes, joined))
	})
}

// refusedBeforeReplay starts an older copy of server 3 while server 1 replays its log.
func refusedBeforeReplay(t *testing.T, nodes []*node) {
	old, other := nodes[2], nodes[0]
	copied := outdatedCopy(t, old)
	newest := old.log.Boot()
	sameLedgers(t, nodes)
	waitFor(t, "server 1 to save what it knows", func() bool { return other.log.history.onDisk()[old.cfg.ReplicaID].Start >= newest })
	killed := testkit.CopyLiveDir(t, other.cfg.DataDir) // nothing is written at its end
	for _, n := range nodes {
		n.stop(t)
	}
	putBack(t, other, killed)
	putBack(t, old, copied)

	slow := slowMachine{newLedger(), make(chan struct{})}
	log, err := Open(other.cfg, slow)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	defer close(slow.released)
	refusedFor(t, ends(t, old), ReasonAmnesia, "is an older copy", "server 1 knows that server 3 has since been started", fmt.Sprint(newest))
}

func TestAnIntactDirectoryIsNeverTakenForACopy(t *testing.T) {
	testkit.SkipSlow(t)
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		for round := range 5 {
			for i, n := range nodes {
				n.stop(t)
				submit(t, nodes[(i+1)%3], fmt.Sprint("write ", round, i))
				n.start(t)
				if round%2 == 0 { // otherwise the state does not get to know of this start
					register(t, n)
				}
			}
		}
		sameLedgers(t, nodes)
	})
}

func TestACopyOfTheNewestDataMayBeUsed(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes := newCluster(t, 3, nil)
		register(t, nodes[2])
		nodes[2].stop(t)
		copied := testkit.CopyLiveDir(t, nodes[2].cfg.DataDir)
		submit(t, nodes[0], "meanwhile")
		putBack(t, nodes[2], copied)
		nodes[2].start(t)
		sameLedgers(t, nodes)
	})
}

// A server that is being added knows nothing about the one that it joins. When it is asked again, from another address, it knows what has been
// promised to it since: that is no sign of an older copy.
func TestPromisesOfThisStartAreNotComparedWithTheLogBeforeIt(t *testing.T) {
	virtually(t, func(t *testing.T) {
		log := newCluster(t, 1, nil)[0].log
		self, _ := log.book.Entry(1)
		joining := peerquery.Answer{Replica: 2, Cluster: log.cfg.Cluster, Info: &peerquery.Info{}}
		joined := joining
		joined.Info = &peerquery.Info{KnownAt: self.Addr, Beginning: log.beginning,
			Past: &peerquery.Past{Start: log.Boot(), Promise: peerquery.Promise{Term: 1 << 20, Index: 1 << 20}}}
		for _, answer := range []peerquery.Answer{joining, joined} {
			if err := log.guard.meet(answer); err != nil {
				t.Error(err)
			}
		}
	})
}
