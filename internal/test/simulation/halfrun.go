package simulation

import (
	"context"
	"slices"
	"testing"
	"time"
)

const (
	// halfFailureLasts leaves a stuck leader time to win its office back, if it could.
	halfFailureLasts = 12 * time.Second
	// halfFailurePauseMax is the longest pause of writes that L7 allows.
	halfFailurePauseMax = 3 * time.Second
)

type halfTrial struct {
	name string
	run  func(r *logRun)
}

// halfTrials take turns. The quick tier runs the second to the seventh.
var halfTrials = []halfTrial{
	{"successor that the leader cannot hear", (*logRun).replaceUnheard},
	{"leader drops large packets", func(r *logRun) { r.replaces(dropLarge) }},
	{"leader's write hangs", func(r *logRun) { r.replaces(hangWrites) }},
	{"leader's apply hangs", func(r *logRun) { r.replaces(hangApply) }},
	{"needed follower's entries stall", (*logRun).stallNeededFollower},
	{"large writes on narrow links", (*logRun).writeOverNarrowLinks},
	{"leader without a successor", (*logRun).stickWithoutSuccessor},
	{"leader's entries stall", func(r *logRun) { r.survives(stallEntries, r.leader) }},
	{"one connection stalls", func(r *logRun) { r.survives(stallOne, r.anyNode()) }},
	{"follower is half broken", func(r *logRun) {
		defer r.keepsLeader()()
		r.survives(oneOf(r.rng, dropLarge, hangWrites, hangApply, stallEntries), r.follower(nil))
	}},
	{"slow apply everywhere", func(r *logRun) {
		defer r.keepsLeader()()
		r.busy(4*time.Second + r.about(time.Second))
		r.commit(r.leader, 0)
		r.busy(0)
	}},
}

// RunHalfFailure runs the log under one lasting fault. See [RunServers] for the requirements.
func RunHalfFailure(t *testing.T, cfg Config) *Result {
	return simulate(t, cfg, func(_ *testing.T, c *cluster) {
		r := &logRun{cluster: c, packLevel: oneOf[uint64](c.rng, 0, 1, 1, 1), think: time.Second}
		c.launch, c.logFileBytes = r.launch, shippedLogFileBytes
		if !c.found(oneOf(c.rng, 3, 3, 5)) {
			return
		}
		time.Sleep(2 * time.Second) // the servers measure each other
		trial := halfTrials[cfg.Seed%uint64(len(halfTrials))]
		r.note("trial: " + trial.name)
		trial.run(r)
		if r.settle() {
			r.writable()
		}
	})
}

// commit makes n write a padded command.
func (r *logRun) commit(n *node, padding int) {
	r.eventually("L7: a write does not complete", func(ctx context.Context) bool {
		return n.do(func(in *instance) error { return replicaOf(in).Submit(ctx, replicaOf(in).command(padding)) }) == nil
	})
}

// keepsLeader returns a function that fails the run if there has been an election.
func (r *logRun) keepsLeader() (check func()) {
	leader, term := r.leader, r.term
	return func() {
		if r.term != term || leader.running.leader != leader.id {
			r.fail("L8: server %d has lost its leadership needlessly", leader.id)
		}
	}
}

// survives gives victim a fault, and checks that the others keep writing.
func (r *logRun) survives(fault halfFault, victim *node) {
	running := slices.DeleteFunc(r.members(), func(n *node) bool { return n.running == nil })
	defer fault(victim)()
	began := time.Now()
	for _, n := range running { // a leader cannot notice writes that never reach it
		defer r.load(n, time.Second/4, 2*largePacketBytes)()
	}
	time.Sleep(halfFailureLasts)
	if pause := r.ledger.longestPause(began); pause > halfFailurePauseMax {
		r.fail("L7: writes paused for %v because of server %d", pause, victim.id)
	}
}

// replaces gives the leader a fault, and checks that another takes over for good.
func (r *logRun) replaces(fault halfFault) {
	victim, elections := r.leader, r.result.Counts["elected"]
	defer fault(victim)() // until all others have written
	r.survives(fault, victim)
	for _, n := range r.members() {
		if n != victim {
			r.commit(n, 2*largePacketBytes)
		}
	}
	if elections = r.result.Counts["elected"] - elections; r.leader == victim || elections != 1 {
		r.fail("L7: server %d leads after %d elections, and server %d is stuck", r.leader.id, elections, victim.id)
	}
}

// leaveBareMajority kills as many followers as the cluster can spare, and returns another one.
func (r *logRun) leaveBareMajority() (needed *node) {
	followers := slices.DeleteFunc(r.members(), func(n *node) bool { return n == r.leader })
	for _, n := range followers[len(followers)/2:] {
		n.kill()
	}
	return followers[0]
}

func (r *logRun) stallNeededFollower() {
	defer r.keepsLeader()()
	r.survives(stallEntries, r.leaveBareMajority())
}

// writeOverNarrowLinks commits a command that takes several seconds to reach any follower.
func (r *logRun) writeOverNarrowLinks() {
	const bytesPerSecond = 250_000 // 4 Mbit/s, shared by two followers
	defer r.keepsLeader()()
	for _, n := range r.members() {
		defer r.narrowTo(n, bytesPerSecond)()
	}
	r.commit(r.leader, 1<<20)
}

// stickWithoutSuccessor stops the leader's entries while the followers could not elect another.
func (r *logRun) stickWithoutSuccessor() {
	defer r.keepsLeader()()
	if r.oneIn(2) {
		r.leaveBareMajority()
	} else {
		followers := hosts(slices.DeleteFunc(r.members(), func(n *node) bool { return n == r.leader })...)
		defer r.partition(paths(followers, followers)...)()
		time.Sleep(2 * userTimeout)
	}
	r.blockEntries()
}

// blockEntries makes the leader write entries that reach no follower.
func (r *logRun) blockEntries() {
	defer dropLarge(r.leader)()
	defer r.load(r.leader, time.Second, 2*largePacketBytes)()
	time.Sleep(halfFailureLasts)
}

// replaceUnheard cuts half of the leader's links, and drops large packets on the others.
func (r *logRun) replaceUnheard() {
	victim := r.leader
	followers := slices.DeleteFunc(r.members(), func(n *node) bool { return n == victim })
	defer r.partition(bothWays(hosts(victim), hosts(followers[len(followers)/2:]...))...)()
	defer dropLarge(victim)()
	defer r.load(victim, time.Second/4, 2*largePacketBytes)()
	began := time.Now()
	r.awaitSuccessor(victim)
	if took := time.Since(began); took > halfFailurePauseMax+time.Second {
		r.fail("L7: server %d was replaced only after %v", victim.id, took)
	}
	for _, n := range followers {
		r.commit(n, 2*largePacketBytes)
	}
}
