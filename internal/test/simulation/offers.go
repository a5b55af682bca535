package simulation

import (
	"context"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/checker/raftcheck"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
)

// This file has the faults that separate what a leader has offered from what it knows to be committed.

// strainOffers inflicts each of these faults on three voters and an observer, without any others.
func (r *logRun) strainOffers() {
	r.shrinkToThreeVoters()
	r.offers, r.ignoresObservers = true, true
	r.peerDelay = max(r.peerDelay, trialDelay)
	r.peers.SetDelay(r.peerDelay)
	if !r.restartWithThreeVoters() {
		return
	}
	reads := newGroup()
	defer reads.stop()
	reads.run(func(ctx context.Context) { r.readWhenAimed(ctx, r.read) })
	m := &nemesis{cluster: r.cluster, ctx: context.Background()}
	for way := range outrunWays {
		m.outrun(way)
		r.settle()
	}
	m.loseOffer(nil)
	r.settle()
}

// offeringLeader returns the leader once it makes an offer, and the other members. It returns nil if
// there is no offer soon.
func (m *nemesis) offeringLeader() (leader *node, others []*node) {
	if !m.offers || len(m.raft.Voters()) > 3 || len(m.ledger.commands) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(m.ctx, faultLasts)
	defer cancel()
	writing := newGroup()
	defer writing.stop()
	writing.run(func(ctx context.Context) {
		for wait(ctx, pollEvery) {
			m.offerCommands(ctx, m.leader, 1)
		}
	})
	leader = m.await(ctx, raftcheck.Offered)
	others = slices.DeleteFunc(m.members(), func(n *node) bool { return n == leader })
	if leader == nil || len(others) == 0 {
		return nil, nil
	}
	return leader, others
}

// raise increments a fault's counter on each node until undo is called.
func raise(counter func(*node) *int, nodes ...*node) (undo func()) {
	for _, n := range nodes {
		*counter(n)++
	}
	return func() {
		for _, n := range nodes {
			*counter(n)--
		}
	}
}

func starve(nodes ...*node) (undo func()) {
	return raise(func(n *node) *int { return &n.starved }, nodes...)
}
func unhear(nodes ...*node) (undo func()) {
	return raise(func(n *node) *int { return &n.unheard }, nodes...)
}

// outrunWays is the number of variants of outrun.
const outrunWays = 6

// outrun lets one follower apply a command whose acknowledgement does not reach the leader. All other
// members then get reads, and cannot learn of the command from anything but the leader's offer. way
// selects the kind of read and the fault that follows.
func (m *nemesis) outrun(way int) {
	leader, others := m.offeringLeader()
	if leader == nil {
		return
	}
	voters := slices.DeleteFunc(slices.Clone(others), func(n *node) bool { return !slices.Contains(m.raft.Voters(), n.id) })
	if len(voters) == 0 {
		return
	}
	ahead := oneOf(m.rng, voters...)
	behind := slices.DeleteFunc(others, func(n *node) bool { return n == ahead })
	defer starve(behind...)()
	defer m.peers.stall(paths(hosts(ahead), hosts(leader))...)()
	ctx, cancel := context.WithTimeout(m.ctx, faultLasts)
	defer cancel()
	m.offerCommands(ctx, leader, 2)
	if !wait(ctx, 2*m.commitTime()) || ahead.applied <= leader.applied {
		return
	}
	readers := append(behind, leader)
	if way%2 == 0 {
		m.count("ReadIndex behind an offer")
		defer unhear(readers...)()
	} else {
		m.count("read query behind an offer")
	}
	if len(readers) > len(m.raft.Voters())-1 {
		m.count("observer's read behind an offer")
	}
	m.aimAt(readers...)
	wait(m.ctx, electionTime/2+m.about(electionTime/2)) // a query times out, and a ReadIndex follows
	switch way / 2 {
	case 0:
		victim, role := leader, "leader"
		if m.oneIn(2) {
			victim, role = ahead, "follower"
		}
		m.note(role + " loses power after an offer")
		m.outage(victim)
	case 1:
		m.note("acknowledgement of an offer lost")
		m.peers.Cut(func(p memnet.Path) bool { return p.From == ahead.host() || p.To == ahead.host() })
	}
}

// loseOffer makes reads wait for offered entries that reach no follower, and kills their leader. Its
// successor's log is shorter, and stays so for a while.
func (m *nemesis) loseOffer(*node) {
	leader, others := m.offeringLeader()
	if leader == nil || len(m.raft.Voters()) < 3 {
		return
	}
	feed := starve(others...)
	ctx, cancel := context.WithTimeout(m.ctx, 3*faultLasts)
	defer cancel()
	m.offerCommands(ctx, leader, burstCommands)
	m.aimAt(others...)
	wait(ctx, 2*m.commitTime())
	leader.kill()
	feed()
	defer m.restart(leader)
	if m.await(ctx, elected) == nil {
		return
	}
	m.count("offered entry lost")
	for range 4 {
		if m.await(ctx, applied) != nil {
			m.aimAt(others...)
		}
	}
}

// offerCommands makes a leader append the latest command again, and waits until it has had time to sync them.
func (m *nemesis) offerCommands(ctx context.Context, leader *node, commands int) {
	for range commands {
		_ = leader.do(func(in *instance) error {
			s, err := in.log.Pipeline(m.ledger.commands[len(m.ledger.commands)-1].Cmd)
			if err == nil {
				s.Send()
				time.AfterFunc(faultLasts, s.Close)
			}
			return err
		})
		time.Sleep(pipelineEvery)
	}
	wait(ctx, 3*m.syncTime)
}
