package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/checker/raftcheck"
)

// This file has the trials of the offer rules. Each arranges a situation that random faults rarely
// reach, and mostly leaves the verdict to R9 and R10.

// An offerTrial begins with an idle cluster of three voters and an observer, whose leader makes offers.
type offerTrial func(r *logRun, leader *node, others []*node)

var offerTrials = []offerTrial{
	(*logRun).readBehindOffers,
	(*logRun).returnAfterLostOffer,
	(*logRun).deposeBehindOffer,
	(*logRun).offerAfterTerm,
	(*logRun).catchUpUnderOffer,
	(*logRun).readBesideBulk,
	(*logRun).readBesideLaggingFollower,
	(*logRun).readBesideReturningFollower,
}

// lastOfferTrials change the membership, and take turns.
var lastOfferTrials = []offerTrial{(*logRun).resizeUnderOffers, (*logRun).rollbackOfOffer}

// tryOffers runs offerTrials and one of lastOfferTrials.
func (r *logRun) tryOffers(turn uint64) {
	r.syncTime = oneOf(r.rng, 200*time.Microsecond, 3*time.Millisecond)
	r.peerDelay, r.snapshotEntries = offerTrialDelay, trialSnapshotEntries
	r.peers.SetDelay(r.peerDelay)
	r.peers.SetSteady(true)
	if r.failed() || !r.restartWithThreeVoters() || !r.writable() {
		return
	}
	m := &nemesis{cluster: r.cluster, ctx: context.Background()}
	for _, try := range append(slices.Clone(offerTrials), lastOfferTrials[turn%uint64(len(lastOfferTrials))]) {
		leader, others := m.offeringLeader()
		if leader == nil || !r.readable() {
			continue
		}
		try(r, leader, others)
		if !r.readable() {
			return
		}
	}
}

// readKinds are the linearizable reads of a replica.
var readKinds = []func(*replica, context.Context) error{(*replica).read, (*replica).readMembership}

// readEverywhere begins a read of each kind on every member, and adds them to g.
func (r *logRun) readEverywhere(g *group) {
	for _, n := range r.members() {
		for _, read := range readKinds {
			g.run(func(context.Context) {
				r.eventually(fmt.Sprintf("server %d cannot read", n.id), func(ctx context.Context) bool {
					return n.do(func(in *instance) error { return read(replicaOf(in), ctx) }) == nil
				})
			})
		}
	}
}

// readable checks that every member serves reads without the help of further writes.
func (r *logRun) readable() bool {
	reads := newGroup()
	r.readEverywhere(reads)
	reads.stop()
	return !r.failed()
}

// readSteadily keeps overlapping reads pending on every member until stop is called.
func (r *logRun) readSteadily() (stop func()) {
	reads := newGroup()
	for _, n := range r.members() {
		reads.run(func(ctx context.Context) {
			for wait(ctx, r.about(steadyReadEvery)) {
				read := (*replica).read
				if r.oneIn(4) {
					read = (*replica).readMembership
				}
				reads.run(func(ctx context.Context) {
					_ = n.do(func(in *instance) error { return read(replicaOf(in), ctx) })
				})
			}
		})
	}
	return reads.stop
}

// delayAppends makes appends reach nodes late and in batches, until undo is called. Offers, heartbeats
// and read queries overtake them.
func delayAppends(delay time.Duration, nodes ...*node) (undo func()) {
	for _, n := range nodes {
		n.appendTime = delay
	}
	return func() {
		for _, n := range nodes {
			n.appendTime = 0
		}
	}
}

// readBehindOffers keeps the leader's offers ahead of its commit index for longer than a barrier waits
// before it falls back to ReadIndex. New offers and read rounds arrive during each wait.
func (r *logRun) readBehindOffers(leader *node, others []*node) {
	const delay = 100 * time.Millisecond
	defer delayAppends(delay, others...)()
	defer r.readSteadily()()
	r.sendBurst(leader, 1) // the offer is exactly one entry ahead
	time.Sleep(3 * delay / 2)
	defer r.load(leader, delay/5, 0)()
	time.Sleep(5 * delay)
	if r.raft.Offer(leader.id) > leader.applied {
		r.count("steady reads behind offers")
	}
}

// returnAfterLostOffer deposes a leader whose offered entries have reached no follower, while reads wait
// for them. All servers keep running, and so remember the offer. The next leader, and then the former
// one again, reuse its indexes.
func (r *logRun) returnAfterLostOffer(former *node, others []*node) {
	feed := starve(others...)
	stopLoad := r.load(former, r.syncTime+pipelineEvery, 0)
	time.Sleep(burstCommands / 2 * (r.syncTime + pipelineEvery))
	stopLoad()
	time.Sleep(r.commitTime())
	lost := r.raft.Offer(former.id)
	reads := newGroup()
	r.readEverywhere(reads)
	time.Sleep(2 * r.commitTime())
	heal := r.partition(bothWays(hosts(former), hosts(others...))...)
	feed()
	r.awaitSuccessor(former)
	heal()
	reads.stop()
	if !r.readable() {
		return
	}
	if r.raft.Last(r.leader.id) < lost {
		r.count("idle log ends before a lost offer")
	}
	r.readBehindWrite()
	if !r.transferTo(former) || !r.readable() {
		return
	}
	if r.raft.Last(former.id) < lost {
		r.count("leader returns after a lost offer")
	}
	r.readBehindWrite()
}

// awaitSuccessor waits until another server leads.
func (r *logRun) awaitSuccessor(former *node) {
	r.eventually("no leader is elected", func(context.Context) bool { return r.leader != former })
}

// readBehindWrite makes every member read while it is slow to apply one new command.
func (r *logRun) readBehindWrite() {
	r.busy(4 * r.commitTime())
	defer r.busy(0)
	r.sendBurst(r.leader, 1)
	time.Sleep(3 * r.commitTime() / 2)
	r.readable()
}

// deposeBehindOffer deposes a leader while reads wait for an offer that only one follower has committed.
func (r *logRun) deposeBehindOffer(former *node, others []*node) {
	ahead := r.follower(nil)
	feed := starve(slices.DeleteFunc(slices.Clone(others), func(n *node) bool { return n == ahead })...)
	release := r.peers.stall(paths(hosts(ahead), hosts(former))...)
	r.sendBurst(former, 1)
	time.Sleep(2 * r.commitTime())
	if ahead.applied > former.applied {
		r.count("leader deposed behind its offer")
	}
	defer r.readSteadily()()
	time.Sleep(4 * r.commitTime())
	heal := r.partition(bothWays(hosts(former), hosts(others...))...)
	feed()
	r.awaitSuccessor(former)
	heal()
	release()
	r.readable()
}

// offerAfterTerm suspends a leader between a sync and its offer until it follows another leader. The
// voters that it reads then say nothing about its own term.
func (r *logRun) offerAfterTerm(former *node, _ []*node) {
	suspended, resume := false, make(chan struct{})
	former.running.exports().SimBeforeOffer(func() {
		suspended = true
		<-resume
	})
	r.sendBurst(former, 1)
	time.Sleep(2 * r.commitTime())
	deposed := suspended && r.transferTo(r.follower(nil)) && r.readable()
	close(resume)
	if !deposed {
		return
	}
	r.count("term ends before an offer")
	ctx, cancel := context.WithTimeout(context.Background(), r.commitTime())
	defer cancel()
	if r.await(ctx, raftcheck.Offered) == former && r.leader != former {
		r.fail("R9: server %d makes an offer with the voters of a later term", former.id)
	}
}

// catchUpUnderOffer makes a follower acknowledge a snapshot from an earlier term while it holds a new
// leader's offer. Only a leader that misjudges the follower's progress makes that offer.
func (r *logRun) catchUpUnderOffer(former *node, _ []*node) {
	behind := r.follower(nil)
	feed := starve(behind)
	ctx, cancel := context.WithTimeout(context.Background(), 3*faultLasts)
	defer cancel()
	r.compactPast(ctx, behind)
	inherited, next := r.raft.Last(former.id), r.follower(behind)
	successor := next.running.exports()
	successor.SimIgnoreLag(true)
	defer successor.SimIgnoreLag(false)
	_ = former.do(func(in *instance) error { return in.service.TransferLeader(ctx, next.id) })
	leader, _ := (&nemesis{cluster: r.cluster, ctx: ctx}).offeringLeader()
	feed()
	if leader == next && r.await(ctx, raftcheck.Installed) == behind && r.raft.Last(behind.id) <= inherited {
		r.count("older entry acknowledged under an offer")
	}
}

// resizeUnderOffers goes from three voters to five and back, under load.
func (r *logRun) resizeUnderOffers(leader *node, _ []*node) {
	defer r.load(leader, 2*steadyReadEvery, 0)()
	fourth, fifth := r.join(false), r.join(false)
	if r.failed() {
		return
	}
	r.leave(fifth)
	r.leave(fourth)
	ctx, cancel := context.WithTimeout(context.Background(), faultLasts)
	defer cancel()
	if r.await(ctx, raftcheck.Offered) != nil {
		r.count("offers resume after five voters")
	}
}

// rollbackOfOffer is like rollbackOfLeader, but the leader's only new promise is an offer.
func (r *logRun) rollbackOfOffer(leader *node, others []*node) {
	restore := leader.copyData()
	copied := r.raft.Last(leader.id)
	release := r.peers.stall(paths(hosts(others...), hosts(leader))...)
	r.sendBurst(leader, 1)
	time.Sleep(2 * r.commitTime())
	offered := r.raft.Offer(leader.id) > copied
	time.Sleep(r.commitTime()) // the kill would lose an offer in transit, which promises nothing
	leader.kill()
	release()
	if !offered {
		r.settle()
		return
	}
	r.count("rollback of an offer")
	r.tamper(leader, false, restore)
}

// readBesideBulk checks that a read does not wait for a large command to reach the followers, although
// the previous one reached them promptly.
func (r *logRun) readBesideBulk(leader *node, others []*node) {
	defer r.writable() // offerCommands repeats the last command, which must be small
	r.sendAndPause(leader, bulkCommandBytes)
	defer starve(others...)()
	r.sendAndPause(leader, bulkCommandBytes)
	r.readDuringTransfer(leader, "read beside bulk data")
}

// readBesideLaggingFollower checks the same when a large command has reached one follower, which then
// misses a small one.
func (r *logRun) readBesideLaggingFollower(leader *node, others []*node) {
	defer r.writable()
	defer starve(r.follower(nil))()
	r.sendAndPause(leader, bulkCommandBytes)
	defer starve(others...)()
	r.sendAndPause(leader, 0)
	_ = leader.do(func(in *instance) error {
		if replicaOf(in).Timing().Offers {
			r.fail("L6: the status shows offers while a follower lags")
		}
		return nil
	})
	r.readDuringTransfer(leader, "read beside a lagging follower")
}

// readBesideReturningFollower checks the same when one follower was down during a large command, and
// returns as entries stop reaching the other.
func (r *logRun) readBesideReturningFollower(leader *node, others []*node) {
	defer r.writable()
	absent := r.follower(nil)
	absent.kill()
	r.sendAndPause(leader, bulkCommandBytes)
	defer starve(others...)()
	r.sendAndPause(leader, 0)
	absent.start()
	r.readDuringTransfer(leader, "read beside a returning follower")
}

// sendAndPause sends a padded command, and leaves enough time to commit it.
func (r *logRun) sendAndPause(leader *node, padding int) {
	_ = leader.do(func(in *instance) error {
		defer replicaOf(in).send(padding)()
		time.Sleep(electionTime)
		return nil
	})
}

// readDuringTransfer fails the run unless the leader completes a read while a transfer is stalled.
func (r *logRun) readDuringTransfer(leader *node, situation string) {
	const transfer = 800 * time.Millisecond // the leader resigns after a longer stall
	ctx, cancel := context.WithTimeout(context.Background(), transfer)
	defer cancel()
	err := leader.do(func(in *instance) error { return replicaOf(in).read(ctx) })
	switch {
	case err == nil:
		r.count(situation)
	case r.leader == leader:
		r.fail("L6: a read waits for the transfer of %d bytes", bulkCommandBytes)
	}
}
