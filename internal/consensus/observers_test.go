package consensus

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"
)

// checkObserves checks that the leader gives the replica no vote when it looks for new voters.
func checkObserves(t *testing.T, nodes []*node, id uint64) {
	t.Helper()
	leader := leaderOf(t, nodes)
	ctx, cancel := testContext()
	defer cancel()
	m, err := leader.log.roster.read(ctx)
	if err != nil {
		t.Fatal(err)
	}
	leader.log.roster.promote(m)
	barrierOn(t, leader)
	waitFor(t, "the roster", func() bool { return leader.log.Status().Observers[id] != "" })
	if s := leader.log.Status(); s.Members[id] != "" || len(s.Joining) != 0 {
		t.Fatalf("members %v, joining %v, observers %v", s.Members, s.Joining, s.Observers)
	}
}

func TestAnObserverHasAllAndDecidesNothing(t *testing.T) {
	virtually(t, func(t *testing.T) {
		voters := newCluster(t, 3, packs)
		observer := newJoiner(t, 4, packs)
		addBy(t, voters[1].log.AddObserver, observer)
		all := append(voters[:3:3], observer)
		checkObserves(t, voters, 4)
		sameLedgers(t, all)
		ctx, cancel := testContext()
		defer cancel()
		refusedFor(t, voters[0].log.TransferLeadershipTo(ctx, 4), ReasonUnknownMember, "not a voting member")
		if err := voters[0].log.AddObserver(ctx, 4, observer.cfg.RaftAddr); err != nil { // as one does after a timeout
			t.Error(err)
		}
		refusedFor(t, voters[0].log.AddMember(ctx, 4, observer.cfg.RaftAddr), ReasonMember, "members promote 4")

		// It is not counted: two of three voters are a majority, also without it, and one with it is none.
		observer.stop(t)
		voters[2].stop(t)
		submit(t, voters[0], "without the observer")
		observer.start(t)
		submit(t, observer, "written by the observer")
		checkObserves(t, voters[:2:2], 4)
	})
}

// Who has added or removed a server finds that in the list of members.
func TestAChangeOfTheObserversShowsAtOnce(t *testing.T) {
	virtually(t, func(t *testing.T) {
		voter := newNode(t, 1, freeAddrs(t, 1))
		voter.start(t)
		observer := newJoiner(t, 2, nil)
		addBy(t, func(ctx context.Context, id uint64, addr string) error {
			err := voter.log.AddObserver(ctx, id, addr)
			if s := voter.log.Status(); s.Observers[id] != addr {
				t.Errorf("added: observers %v, joining %v", s.Observers, s.Joining)
			}
			return err
		}, observer)
		observer.stop(t)
		ctx, cancel := testContext()
		defer cancel()
		if err := voter.log.RemoveMember(ctx, 2); err != nil {
			t.Fatal(err)
		}
		if s := voter.log.Status(); len(s.Observers)+len(s.Joining) > 0 {
			t.Errorf("removed: observers %v, joining %v", s.Observers, s.Joining)
		}
	})
}

func TestAnObserverNoticesThatNobodyLeads(t *testing.T) {
	virtually(t, func(t *testing.T) {
		voter := newNode(t, 1, freeAddrs(t, 1))
		voter.start(t)
		observer := newJoiner(t, 2, nil)
		addBy(t, voter.log.AddObserver, observer)
		for round := range 2 {
			voter.stop(t)
			waitFor(t, "the observer to miss the leader", func() bool { _, _, known := observer.log.Leader(); return !known })
			voter.start(t)
			submit(t, observer, fmt.Sprint("after loss ", round))
		}
		observer.stop(t)
		voter.stop(t)
		observer.start(t)
		waitFor(t, "the observer to know what it is", func() bool { return observer.log.Status().Observers[2] == observer.cfg.RaftAddr })
	})
}

func TestAnObserverGetsAVoteOnRequest(t *testing.T) {
	virtually(t, func(t *testing.T) {
		voter := newNode(t, 1, freeAddrs(t, 1))
		voter.start(t)
		observer := newJoiner(t, 2, nil)
		addBy(t, voter.log.AddObserver, observer)
		checkObserves(t, []*node{voter}, 2)
		ctx, cancel := testContext()
		defer cancel()
		refusedFor(t, voter.log.PromoteObserver(ctx, 3), ReasonUnknownMember, "no server 3")
		observer.stop(t)
		refusedFor(t, voter.log.PromoteObserver(ctx, 2), ReasonUnreachable, "observer 2 because it is unreachable", "start it first")
		observer.start(t)
		barrierOn(t, observer)
		for range 2 {
			if err := observer.log.PromoteObserver(ctx, 2); err != nil {
				t.Fatal(err)
			}
		}
		waitFor(t, "the vote", func() bool { return voter.log.Status().Members[2] != "" })
		if err := voter.log.PromoteObserver(ctx, 2); err != nil {
			t.Errorf("a voter: %v", err)
		}
		submit(t, observer, "as a voter")
	})
}

func TestOffersStopWhileClusterHasObserver(t *testing.T) {
	virtually(t, func(t *testing.T) {
		nodes, hosts := newSlowCluster(t, 3, 0, func(c *Config) { c.OfferLevel = 1 })
		for _, h := range hosts {
			h.setDelay(20 * time.Millisecond)
		}
		leader := nodes[0]
		awaitStatus := func(want string) {
			waitFor(t, want, func() bool {
				submit(t, leader, "write")
				return strings.HasSuffix(leader.log.Timing().String(), want)
			})
		}
		awaitStatus("offers in use")

		observer := newJoiner(t, 4, func(c *Config) { c.Listen, c.Dial = leader.cfg.Listen, leader.cfg.Dial })
		addBy(t, leader.log.AddObserver, observer)
		awaitStatus("no offers, because the cluster has an observer")
		before := leader.log.offerer.leader.Latest()
		submit(t, nodes[1], "beside the observer")
		if latest := leader.log.offerer.leader.Latest(); latest != before {
			t.Errorf("the leader offered %+v", latest)
		}

		observer.stop(t)
		if err := leader.log.RemoveMember(t.Context(), 4); err != nil {
			t.Fatal(err)
		}
		awaitStatus("offers in use")
	})
}
