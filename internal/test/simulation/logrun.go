package simulation

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/checker/raftcheck"
)

// logRun is a run of the log alone.
type logRun struct {
	*cluster
	packLevel  uint64
	queueBytes uint64        // 0: as shipped
	think      time.Duration // mean pause between a replica's operations
	padding    []byte        // added to each snapshot
}

// RunLog runs the replicated log without servers or clients. See [RunServers] for the requirements.
func RunLog(t *testing.T, cfg Config) *Result {
	return simulate(t, cfg, func(_ *testing.T, c *cluster) {
		r := &logRun{cluster: c, packLevel: oneOf[uint64](c.rng, 0, 1, 1, 1), queueBytes: queueBytes}
		r.think = oneOf(c.rng, 40*time.Millisecond, 150*time.Millisecond, 500*time.Millisecond)
		c.launch = r.launch
		if c.rng.IntN(5) == 0 {
			c.idle++
		}
		if !c.found(oneOf(c.rng, 1, 1, 2, 2, 3, 3, 3, 4, 5)) {
			return
		}
		if len(c.founders) > 2 && c.oneIn(3) {
			r.founderLosesData()
		}
		ctx, cancel := context.WithTimeout(context.Background(), logFaultsLast)
		defer cancel()
		reads := newGroup()
		reads.run(func(ctx context.Context) { c.readWhenAimed(ctx, r.read) })
		c.disturb(ctx, slices.Concat(machineFaults, logFaults), c.rng.IntN(4) > 0)
		reads.stop()
		c.idle++
		if !c.heals() || !r.writable() {
			return
		}
		observes := cfg.Seed%observerRuns == 1
		spare := c.join(observes || c.oneIn(6))
		if spare != nil && observes {
			r.deposeWithObserver(spare, false)
			r.deposeWithObserver(spare, true)
			r.strainOffers()
			r.tryOffers(cfg.Seed / observerRuns)
		}
		if spare != nil && cfg.Seed%trialRuns == 0 { // in turn, so that a short campaign has all
			r.try(trials[cfg.Seed/trialRuns%uint64(len(trials))], spare)
		}
		if spare != nil && cfg.Seed%observerRuns == observerRuns-1 {
			r.try(briefTrials[cfg.Seed/observerRuns%uint64(len(briefTrials))], spare)
		}
		if spare != nil && !spare.retired {
			ctx, cancel := context.WithTimeout(context.Background(), changeWithin)
			defer cancel()
			c.raceRemoval(ctx, spare)
			c.leave(spare)
		}
		c.removeUnsafely()
	})
}

func replicaOf(in *instance) *replica { return in.service.(*replica) }

func (r *logRun) read(ctx context.Context, n *node) {
	if n.do(func(in *instance) error { return replicaOf(in).read(ctx) }) == nil {
		r.count("aimed reads")
	}
}

// deposeWithObserver leaves the leader with followers that would be a majority if an observer had a
// vote. If queriesPass, the observer's read queries still reach the other voters. It then has all the
// responses that it waits for, and must not count its own.
func (r *logRun) deposeWithObserver(observer *node, queriesPass bool) {
	if !r.restartWithThreeVoters() {
		return
	}
	stale, writer := []*node{r.leader, observer}, r.follower(nil)
	for _, id := range r.raft.Voters() {
		if n := r.nodes[id-1]; n != r.leader && n != writer && 2*len(stale) < len(r.raft.Voters()) {
			stale = append(stale, n)
		}
	}
	reads := newGroup()
	reads.run(func(ctx context.Context) { r.readWhenAimed(ctx, r.read) })
	stopLoad := r.load(writer, pollEvery, 0)
	for range 2 { // a server asks only the peers to which an earlier read has made it connect
		r.aimAt(stale...)
		time.Sleep(pollEvery)
	}
	m := &nemesis{cluster: r.cluster, ctx: context.Background()}
	// A leader that is only muted would learn the new term from its read queries.
	m.deposeAll(stale, slices.DeleteFunc(slices.Clone(stale), func(n *node) bool { return n == observer && queriesPass }))
	stopLoad()
	reads.stop()
	r.settle()
}

// writable checks that every member can write.
func (r *logRun) writable() bool {
	for _, n := range r.members() {
		r.eventually(fmt.Sprintf("server %d cannot write", n.id), func(ctx context.Context) bool {
			if r.raft.Removed(n.id) { // an undecided removal can commit after the faults
				return true
			}
			return n.do(func(in *instance) error { return replicaOf(in).write(ctx) }) == nil
		})
	}
	return !r.failed()
}

// logFaults vary the workload of a logRun.
var logFaults = []fault{
	{"idle", 2, func(m *nemesis, _ *node) {
		m.idle++
		m.hold(3 * faultLasts)
		m.idle--
	}},
	{"burst", 1, (*nemesis).burst},
	{"divergence", 2, (*nemesis).diverge},
	{"membership reads", 2, (*nemesis).readMembership},
}

func (m *nemesis) burst(n *node) { m.sendBurst(n, burstCommands) }

// sendBurst proposes commands, each in a log entry of its own unless the disk is slow.
func (c *cluster) sendBurst(n *node, commands int) {
	_ = n.do(func(in *instance) error {
		for range commands {
			replicaOf(in).send(0)
			time.Sleep(pipelineEvery)
		}
		return nil
	})
}

// diverge gives an isolated leader a long tail that never commits, and crashes it soon after a
// snapshot replaces that tail.
func (m *nemesis) diverge(*node) {
	n := m.leader
	heal := m.partition(bothWays(hosts(n), hosts(m.present()...))...)
	m.burst(n)
	m.hold(faultLasts)
	n.kill() // discards the messages that are queued for it
	heal()
	n.start()
	if m.await(m.ctx, raftcheck.Installed) == n {
		time.Sleep(m.about(m.syncTime + m.peerDelay))
		m.outage(n)
	}
}

func (m *nemesis) readMembership(n *node) {
	ctx, cancel := context.WithTimeout(m.ctx, m.about(3*faultLasts))
	defer cancel()
	m.pollMembership(ctx, n, 20*time.Millisecond)
}

// pollMembership keeps Raft's own ReadIndex in use, which barriers mostly avoid.
func (c *cluster) pollMembership(ctx context.Context, n *node, every time.Duration) {
	for wait(ctx, c.about(every)) {
		_ = n.do(func(in *instance) error { return replicaOf(in).readMembership(ctx) })
	}
}
