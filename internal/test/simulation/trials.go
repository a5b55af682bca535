package simulation

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/test/checker/raftcheck"
)

// A trial checks a promise about progress, which random faults would obscure. It runs on a healthy
// cluster, and spare is a member that the quorum does not need.
type trial struct {
	name string
	run  func(r *logRun, spare *node)
}

var trials = []trial{
	{"transfers under load", (*logRun).transfersUnderLoad},
	{"slow leader", (*logRun).slowLeader},
	{"slow member", (*logRun).slowMember},
	{"narrow catch-up", (*logRun).narrowCatchUp},
	{"steady lag", (*logRun).steadyLag},
	{"replaced tail", (*logRun).replacedTail},
	{"shrink and grow", (*logRun).shrinkAndGrow},
	{"join under reads", (*logRun).joinUnderReads},
	{"lost data", (*logRun).lostData},
	{"old data", (*logRun).oldData},
}

// briefTrials take turns in the runs that have neither one of trials nor an observer.
var briefTrials = []trial{
	{"rollback within a boot", (*logRun).rollbackWithinBoot},
	{"move", (*logRun).move},
	{"rollback of a leader", (*logRun).rollbackOfLeader},
	{"repeated removal", (*logRun).repeatedRemoval},
}

// try runs a trial with at least three voters.
func (r *logRun) try(t trial, spare *node) {
	r.note("trial: " + t.name)
	r.syncTime, r.snapshotEntries = time.Millisecond, trialSnapshotEntries
	r.peers.SetDelay(trialDelay)
	r.peers.SetSteady(true)
	if r.restartWithThreeVoters() && (r.leader != spare || r.transferTo(r.follower(spare))) {
		t.run(r, spare)
		r.settle()
	}
}

// restartWithThreeVoters adds voters until there are at least three. It restarts all members,
// because earlier faults have raised their timeouts and backoffs.
func (r *logRun) restartWithThreeVoters() bool {
	for len(r.raft.Voters()) < 3 {
		if r.join(false) == nil {
			return false
		}
	}
	for _, n := range r.members() {
		n.kill()
	}
	return r.settle()
}

// follower returns a voter other than the leader and except.
func (r *logRun) follower(except *node) *node {
	ids := slices.DeleteFunc(r.raft.Voters(), func(id uint64) bool { return id == r.leader.id || r.nodes[id-1] == except })
	return r.nodes[oneOf(r.rng, ids...)-1]
}

func (r *logRun) transferTo(to *node) bool {
	return r.eventually("leadership cannot be transferred", func(ctx context.Context) bool {
		return oneOf(r.rng, r.members()...).do(func(in *instance) error { return in.service.TransferLeader(ctx, to.id) }) == nil
	})
}

// load makes a node send a padded command at every interval, until stop is called.
func (r *logRun) load(n *node, every time.Duration, padding int) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		_ = n.do(func(in *instance) error {
			var sent []func()
			for wait(ctx, every) {
				sent = append(sent, replicaOf(in).send(padding))
			}
			for _, abandon := range sent {
				abandon()
			}
			return nil
		})
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// busy gives Apply the cost of a large batch.
func (r *logRun) busy(applyTime time.Duration) {
	for _, n := range r.members() {
		n.applyTime = applyTime
	}
}

func (r *logRun) transfersUnderLoad(*node) {
	const rtt = 40 * time.Millisecond
	time.Sleep(time.Second) // after their restart, followers connect to each other with the first probes
	r.peers.SetDelay(rtt / 2)
	r.busy(2 * time.Millisecond)
	defer r.load(r.leader, 7*time.Millisecond, 0)()
	for range 4 {
		time.Sleep(10 * rtt)
		began := time.Now()
		r.transferTo(r.follower(nil))
		time.Sleep(5 * rtt)
		if pause := r.ledger.longestPause(began); pause >= 5*rtt {
			r.fail("L1: a leadership transfer paused writes for %v, at a round trip of %v", pause, rtt)
		}
	}
}

func (r *logRun) slowLeader(*node) {
	const within = 15 * time.Second // the adapter collects evidence for 5 s
	slow := r.leader
	slow.syncTime = 150 * time.Millisecond
	r.busy(2 * time.Millisecond)
	defer r.load(r.follower(nil), 50*time.Millisecond, 0)()
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	n := slow
	for n == slow { // the successor may lose its election, and the leader then tries again
		n = r.await(ctx, elected)
	}
	if n == nil {
		r.fail("L2: server %d still leads after %v with a slow disk", slow.id, within)
	}
	slow.syncTime = 0
}

// slowMember writes several times queueBytes while the spare member cannot keep up.
func (r *logRun) slowMember(spare *node) {
	const (
		every, padding, lasts = 20 * time.Millisecond, 6 << 10, 2 * time.Second
		// A follower may exceed its limit by one frame of the transport.
		backlogMax = (queueBytes + 256<<10) / padding
	)
	undo := func() { spare.syncTime, spare.commandTime = 0, 0 }
	switch r.rng.IntN(5) {
	case 0:
		spare.syncTime = 500 * time.Millisecond
	case 1:
		undo = r.narrowTo(spare, 30_000)
	case 2:
		spare.running.pause()
		undo = spare.running.resume
	default:
		spare.commandTime = 10 * every
	}
	defer undo()
	defer r.load(r.leader, every, padding)()
	began := time.Now()
	time.Sleep(lasts / 2)
	ctx, cancel := context.WithTimeout(context.Background(), lasts/2)
	defer cancel()
	if spare.commandTime > 0 { // it cannot take over, which the attempt must not cost the writers
		_ = r.leader.do(func(in *instance) error { return in.service.TransferLeader(ctx, spare.id) })
	}
	<-ctx.Done()
	if pause := r.ledger.longestPause(began); pause > 3*every {
		r.fail("L3: writes paused for %v because of server %d, which the quorum does not need", pause, spare.id)
	}
	if backlog := r.raft.Last(spare.id) - spare.applied; spare.commandTime > 0 && backlog > backlogMax {
		r.fail("L3: server %d holds %d entries that it has not applied", spare.id, backlog)
	}
}

// narrowCatchUp makes a snapshot take longer to send than the leader takes to write the next one.
func (r *logRun) narrowCatchUp(spare *node) {
	const every, bytesPerSecond = 40 * time.Millisecond, 60_000
	const interval = trialSnapshotEntries * every
	r.padding = make([]byte, int(2*interval.Seconds()*bytesPerSecond))
	rand.Read(r.padding) // incompressible
	spare.kill()
	defer r.load(r.leader, every, 0)()
	time.Sleep(2 * interval)
	defer r.narrowTo(spare, bytesPerSecond)()
	r.readyWithin(spare, 8*interval, "L4: server %d has not caught up after %v, although its link is faster than the writes")
	r.padding = nil
}

func (r *logRun) steadyLag(spare *node) {
	spare.kill()
	spare.lag = 2*time.Second + r.about(200*time.Millisecond)
	defer r.load(r.leader, 50*time.Millisecond, 0)()
	r.readyWithin(spare, 5*spare.lag, "L5: server %d is not ready after %v, although its lag is steady")
	r.eventually("L5: a lagging server cannot read the membership", func(ctx context.Context) bool {
		return spare.do(func(in *instance) error { return in.service.TransferLeader(ctx, r.leader.id) }) == nil
	})
	spare.lag = 0
}

// replacedTail kills a former leader just after it has acknowledged a snapshot that is shorter than
// its uncommitted tail. It must start again.
func (r *logRun) replacedTail(*node) {
	old := r.leader
	heal := r.partition(bothWays(hosts(old), hosts(r.present()...))...)
	r.sendBurst(old, 3*trialSnapshotEntries)
	old.kill()
	heal()
	if !r.eventually("no leader is elected", func(context.Context) bool { return r.leader != old }) {
		return
	}
	r.sendBurst(r.leader, 3*trialSnapshotEntries/2)
	old.start()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if r.await(ctx, raftcheck.Installed) == old {
		time.Sleep(4 * trialDelay) // after its acknowledgement, before it saves the next append
		old.kill()
	}
}

// readAlways keeps a ReadIndex pending on the leader until stop is called.
func (r *logRun) readAlways() (stop func()) {
	readers := newGroup()
	for range 4 {
		readers.run(func(ctx context.Context) { r.pollMembership(ctx, r.leader, trialDelay/10) })
	}
	return readers.stop
}

// shrinkAndGrow leaves the leader alone while it always has a ReadIndex pending, and adds a member.
func (r *logRun) shrinkAndGrow(*node) {
	stop := r.readAlways()
	for _, n := range r.members() {
		if n != r.leader {
			r.leave(n)
		}
	}
	stop()
	r.join(r.rng.IntN(2) == 0)
}

// repeatedRemoval repeats a removal that only the leader and the removed voter have committed. The third
// voter confirms reads, but receives no entries, so neither call may succeed.
func (r *logRun) repeatedRemoval(*node) {
	r.shrinkToThreeVoters()
	if !r.readable() {
		return
	}
	victim := r.follower(nil)
	feed := starve(r.follower(victim))
	for range 2 {
		ctx, cancel := context.WithTimeout(context.Background(), faultLasts)
		r.remove(ctx, r.leader, victim)
		cancel()
	}
	if r.raft.Removed(victim.id) {
		r.count("unconfirmed removal repeated")
	}
	feed()
	r.leave(victim)
}

// shrinkToThreeVoters removes followers until at most three voters remain.
func (r *logRun) shrinkToThreeVoters() {
	for len(r.raft.Voters()) > 3 && !r.failed() {
		r.leave(r.follower(nil))
	}
}

// joinUnderReads adds a member while the leader always has a ReadIndex pending, for which
// Dragonboat sends no heartbeats to non-voters.
func (r *logRun) joinUnderReads(*node) {
	defer r.load(r.leader, 100*time.Millisecond, 0)()
	n := r.newNode(true)
	n.start()
	time.Sleep(pollEvery)
	defer r.readAlways()()
	if r.eventually("a server cannot be added", func(ctx context.Context) bool { return r.add(ctx, r.leader, n, r.oneIn(2)) }) {
		const within = 10 * time.Second // each step of its catch-up may wait for a probe, two per second
		r.readyWithin(n, within, "L4: the new server %d is not ready after %v, although its links work")
	}
}

// move gives a member a new Raft address, possibly while another one is down and misses the change.
func (r *logRun) move(spare *node) {
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	by, addr := r.follower(spare), (&node{id: spare.id, moves: spare.moves + 1}).raftAddr()
	update := func(in *instance) error { return in.log.UpdateMember(ctx, spare.id, addr) }
	if err := by.do(update); !refused(err, consensus.ReasonRunning) {
		r.fail("V1: moving the running server %d returns %v", spare.id, err)
	}
	spare.kill()
	if r.oneIn(2) {
		r.leader.kill()
	}
	if err := by.do(update); err != nil {
		r.fail("P12: server %d cannot be moved: %v", spare.id, err)
	}
	r.refusesFormerAddress(spare)
	spare.moves++
	if r.settle() && r.writable() {
		r.count("member moved")
	}
}

// refusesFormerAddress starts a member that was moved, as a forgotten copy of it would.
func (r *logRun) refusesFormerAddress(n *node) {
	n.misplaced = true
	n.start()
	r.eventually("a moved server keeps running at its former address", func(context.Context) bool {
		if n.running != nil && n.running.ready {
			r.fail("V2: server %d serves at its former address", n.id)
		}
		return n.running == nil
	})
	n.misplaced = false
}

// readyWithin starts a node and waits until it is ready.
func (r *logRun) readyWithin(n *node, limit time.Duration, failure string) {
	n.start()
	for deadline := time.Now().Add(limit); !r.failed() && !n.running.ready; time.Sleep(pollEvery) {
		if time.Now().After(deadline) {
			r.fail(failure, n.id, limit)
		}
	}
}
