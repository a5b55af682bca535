package consensus

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/consensus/internal/timing"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// adapter measures round-trip and fsync times. It uses them to set the election timeout, to decide
// whether to sync the log in the background and to let followers commit early (see package offers),
// and to decide when to transfer leadership.
type adapter struct {
	*env
	files      *disk.RaftFS
	durable    *disk.DurableIndex
	transport  *transport.Transport
	peers      *peers
	roster     *roster
	succession *succession
	offerer    *offerer
	damage     *damage

	running sync.WaitGroup // goroutines that probe peers or transfer leadership
	// chosenTerm is the latest term whose leader is known to have been chosen by an operator.
	chosenTerm atomic.Uint64
	progress   timing.Progress // owned by run
	// resignedAt is when this replica last gave up leadership, or nil if it never has.
	resignedAt atomic.Pointer[time.Time]
}

// run updates the replica's settings every adaptEvery until the log closes.
func (a *adapter) run() {
	defer a.running.Wait()
	ticker := time.NewTicker(adaptEvery)
	defer ticker.Stop()
	self := a.cfg.ReplicaID
	var relief timing.Relief
	var handoff timing.Handoff
	var placement timing.Placement
	// When a background leadership transfer fails, it sends its failed callback here for this loop
	// to call.
	failures := make(chan func(), 3)
	transfer := func(to uint64, failed func()) {
		a.running.Go(func() {
			if !a.stepAside(to) {
				trySend(failures, failed)
			}
		})
	}
	for a.raft.timer != nil {
		v, voters := a.leadership.view(), a.raft.shardInfo().Replicas
		a.peers.track(a.ctx, a.probeTargets(voters), a.startProbe)
		now := time.Now()
		syncs := a.files.RecentSyncs(now)
		c := timing.Conditions{Leader: v.leader, Voters: len(voters), Sync: syncs.Expected()}
		c.Peers = slices.DeleteFunc(a.peers.responding(now), func(p timing.Peer) bool { return voters[p.ID] == "" })

		timeout, offset := a.pacer.update(now, c, a.peers.survived), 0.0
		if v.leader == self {
			a.judgeProgress(now, v.term, voters)
		}
		if a.reluctant(now) {
			offset = 1 + rand.Float64() + float64(reluctantBy)/float64(timeout)
		} else if timeout > a.cfg.ElectionTimeout {
			offset = stagger(self, v.leader, voters)
		}
		a.raft.timer.set(uint64(timeout/a.cfg.Tick), offset)
		a.durable.SaveInBackground(c.SyncInBackground() || a.cfg.backgroundSync)
		a.offerer.adapt(c, a.roster.hasObserver.Load())

		rank, fit := a.cfg.LeaderRank()
		byDistance := fit && rank == 0 && a.chosenTerm.Load() != v.term
		impairment := a.impairment()
		if to := relief.Successor(now, self, impairment != "", c); to != 0 {
			a.cfg.Log.Warn().Uint64("to", to).Msg("transferring leadership: " + impairment)
			transfer(to, relief.Failed)
		} else if to := handoff.Successor(now, self, c, syncs.Count); to != 0 {
			a.cfg.Log.Warn().Uint64("to", to).Dur("fsync", c.Sync).Msg("transferring leadership: this server's disk is much slower than its followers'")
			transfer(to, handoff.Failed)
		} else if to := placement.Successor(now, self, rank, byDistance, c); to != 0 {
			a.cfg.Log.Info().Uint64("to", to).Msg("transferring leadership to " + placementReason(c, to))
			transfer(to, placement.Failed)
		}
		select {
		case <-ticker.C:
		case failed := <-failures:
			failed()
		case <-a.closing:
			return
		}
	}
}

// noteChosen records that an operator chose the leader of term, if that is the current term.
func (a *adapter) noteChosen(term uint64) {
	if term == a.leadership.view().term {
		a.chosenTerm.Store(term)
	}
}

func placementReason(c timing.Conditions, to uint64) string {
	if slices.ContainsFunc(c.Peers, func(p timing.Peer) bool { return p.ID == to && p.Rank > 0 }) {
		return "a preferred leader"
	}
	return "a server that is nearer to a majority"
}

// probeTargets returns the members whose round-trip time this replica measures. A voter probes all
// other members, and a non-voter probes only the voters.
func (a *adapter) probeTargets(voters map[uint64]string) map[uint64]string {
	targets := map[uint64]string{}
	maps.Copy(targets, voters)
	if m := a.roster.newest.Load(); m != nil && voters[a.cfg.ReplicaID] != "" {
		maps.Copy(targets, m.learners)
	}
	delete(targets, a.cfg.ReplicaID)
	return targets
}

func (a *adapter) startProbe(ctx context.Context, id uint64, name string) {
	a.running.Go(func() {
		a.transport.Probe(ctx, id, name, func(s transport.Sample) {
			a.peers.record(id, s)
			a.noteChosen(s.Answer.Info.ChosenTerm)
			if s.Answer.Role == peerquery.RoleRemoved || a.supersedes(s.Answer) {
				a.roster.noteEnd(a.removedBy(s.Answer))
			}
		})
	})
}

// stagger returns how long self delays its first campaign, as a fraction of the election timeout,
// so that the followers' campaigns are evenly spaced. With random delays, about every third
// election would be split if a vote takes a third of the timeout. stagger returns 0, which selects
// a random delay, unless self is a voter that follows a known leader.
func stagger(self, leader uint64, voters map[uint64]string) float64 {
	followers := slices.DeleteFunc(slices.Sorted(maps.Keys(voters)), func(id uint64) bool { return id == leader })
	rank := slices.Index(followers, self)
	if leader == 0 || rank < 0 {
		return 0
	}
	return (float64(rank) + 0.5) / float64(len(followers))
}

// stepAside tries once to transfer leadership, and reports whether this replica has stepped down.
func (a *adapter) stepAside(to uint64) bool {
	return a.succession.handOver(a.ctx, to) == nil && !a.leads()
}

// repeatHeartbeat reports whether the transport may repeat the last heartbeat, given that Raft has
// produced none for the duration silent. It may if the leader and term are unchanged and silent is
// too short to indicate a stall. See [transport.Config].RepeatHeartbeat.
func (a *adapter) repeatHeartbeat(leader, term uint64, silent time.Duration) bool {
	v := a.leadership.view()
	return v.leader == leader && v.term == term && silent < timing.ElectionMax && !a.pacer.conditions.Load().Stalled(silent)
}

// DiskStalled reports whether saving the log is hanging while the other servers can continue without
// this one. Clients should then use another server.
func (l *Log) DiskStalled() bool {
	now := time.Now()
	return l.pacer.conditions.Load().Stalled(max(l.files.RecentSyncs(now).Running, l.durable.Saving(now)))
}

// CommitTimeout returns how long a small commit may take under current conditions before it
// should be considered lost.
func (l *Log) CommitTimeout() time.Duration { return l.pacer.commitTimeout(0, 0) }

// Round estimates how long a command of this replica takes to commit, apart from its transfer time.
func (l *Log) Round() time.Duration {
	c := l.pacer.conditions.Load()
	round := c.Round()
	for _, p := range c.Peers {
		if p.ID == c.Leader {
			round += p.BaseRTT
		}
	}
	return round
}

// Timing returns this replica's measurements and the election timeout derived from them.
func (l *Log) Timing() *health.Timing {
	now := time.Now()
	t := &health.Timing{
		FsyncSeconds:           l.files.RecentSyncs(now).Expected().Seconds(),
		ElectionTimeoutSeconds: l.pacer.electionTimeout().Seconds(),
		RecentElections:        l.pacer.recentElections(),
		Offers:                 l.offerer.inUse(),
		OffersWithheld:         l.offerer.withheld.Load(),
		PeerRTTSeconds:         map[uint64]float64{},
	}
	for _, p := range l.peers.responding(now) {
		t.PeerRTTSeconds[p.ID] = p.RTT.Seconds()
	}
	return t
}
