package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
)

// operate changes the membership at random until ctx is done. Changes may fail or stay undecided.
func (c *cluster) operate(ctx context.Context) {
	for wait(ctx, c.about(changeEvery)) {
		attempt, cancel := context.WithTimeout(ctx, changeWithin)
		present, by := c.present(), c.anyNode()
		waiting := slices.IndexFunc(present, func(n *node) bool { return !n.member })
		switch choice := c.rng.IntN(6); {
		case waiting >= 0:
			c.add(attempt, by, present[waiting], c.rng.IntN(2) == 0)
		case choice < 3 && len(present) < nodesMax:
			n := c.newNode(true)
			n.start()
			wait(ctx, c.about(changeEvery/4))
			c.add(attempt, by, n, c.rng.IntN(2) == 0)
		case choice == 3:
			n := c.anyNode()
			n.mayVote = true
			_ = by.do(func(in *instance) error { return in.service.PromoteObserver(attempt, n.id) })
		case choice == 4:
			c.raceRemoval(attempt, c.anyNode())
		default:
			c.removeImpatiently(attempt, by, c.victim())
		}
		cancel()
	}
}

// add reports whether n is a member afterwards.
func (c *cluster) add(ctx context.Context, by, n *node, observer bool) bool {
	n.mayVote = n.mayVote || !observer
	err := by.do(func(in *instance) error {
		if observer {
			return in.service.AddObserver(ctx, n.id, n.raftAddr())
		}
		return in.service.AddMember(ctx, n.id, n.raftAddr())
	})
	if !n.member && (err == nil || n.running != nil && n.running.service != nil) {
		c.note("added", n.id)
		n.member = true
	}
	return n.member
}

// removeImpatiently may give up a removal as soon as it is committed, and then repeats it.
func (c *cluster) removeImpatiently(ctx context.Context, by, n *node) {
	first, giveUp := context.WithCancel(ctx)
	defer giveUp()
	if c.oneIn(2) {
		go func() {
			for !c.raft.Removed(n.id) && wait(first, c.commitTime()/4) {
			}
			giveUp()
		}()
	}
	if !c.remove(first, by, n) && c.raft.Removed(n.id) {
		c.remove(ctx, by, n)
	}
}

// remove reports whether n was removed. It then deletes n's data at once, as the manual allows.
func (c *cluster) remove(ctx context.Context, by, n *node) bool {
	if n.leaving.IsZero() {
		n.leaving = time.Now()
	}
	err := by.do(func(in *instance) error { return in.service.RemoveMember(ctx, n.id) })
	switch {
	case refused(err, consensus.ReasonRemoved):
		c.count("removal repeated")
	case refused(err, consensus.ReasonQuorum), refused(err, consensus.ReasonLastMember):
		c.count("unsafe removal refused")
		return false
	case err != nil:
		return false
	}
	c.note("removed", n.id)
	c.raft.Acknowledged(n.id, false)
	c.note(fmt.Sprintf("%d voters", len(c.raft.Voters())))
	n.retire()
	return true
}

func refused(err error, reason consensus.Reason) bool {
	refusal, ok := errors.AsType[*consensus.Refusal](err)
	return ok && refusal.Reason == reason
}

// checkVoters checks a membership that has just been committed against the operator's requests.
func (c *cluster) checkVoters() {
	before, voters := c.voters, c.raft.Voters()
	c.voters = voters
	if len(voters) == 0 {
		c.fail("V1: the last voter was removed")
	}
	for _, id := range voters {
		if n := c.nodes[id-1]; !n.mayVote || n.joins && c.raft.Last(id) == 0 {
			c.fail("V1: server %d becomes a voter, although it is an observer or has no log", id)
		}
	}
	for _, id := range before {
		if slices.Contains(voters, id) {
			continue
		}
		requested := c.nodes[id-1].leaving
		down := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool {
			return c.nodes[id-1].running != nil || !c.nodes[id-1].stopped.Before(requested)
		})
		if requested.IsZero() || 2*len(down) >= len(voters) {
			c.fail("V1: server %d is removed unasked, or although %v of the voters %v have been down since", id, down, voters)
		}
	}
}

// join adds a new node to a healthy cluster, and waits until it serves and, unless it is an
// observer, votes. It returns nil if the run has failed.
func (c *cluster) join(observer bool) *node {
	n := c.newNode(true)
	n.start()
	added := c.eventually(fmt.Sprintf("server %d cannot be added", n.id), func(ctx context.Context) bool {
		return c.add(ctx, oneOf(c.rng, c.members()...), n, observer)
	})
	if !added || !observer && !c.awaitVoter(n) || !c.settle() {
		return nil
	}
	return n
}

// awaitVoter does what coxswain members add does before it reports success.
func (c *cluster) awaitVoter(n *node) bool {
	by := oneOf(c.rng, c.members()...)
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	for by.status().Members[n.id] == "" && wait(ctx, time.Millisecond) {
	}
	if err := by.do(func(in *instance) error { return in.service.PromoteObserver(ctx, n.id) }); err != nil || ctx.Err() != nil {
		c.fail("P12: server %d is not a voter after %v without faults (%v): %s", n.id, healthyWithin, err, c.describe())
	} else {
		c.raft.Acknowledged(n.id, true)
	}
	return !c.failed()
}

// leave removes a member from a healthy cluster.
func (c *cluster) leave(n *node) {
	c.eventually(fmt.Sprintf("server %d cannot be removed", n.id), func(ctx context.Context) bool {
		return n.retired && c.raft.Removed(n.id) || c.remove(ctx, oneOf(c.rng, c.members()...), n)
	})
}

// removeUnsafely stops as many voters as the cluster can lose, and asks to remove two others at once.
// It must refuse at least one, which checkVoters checks.
func (c *cluster) removeUnsafely() {
	voters := c.raft.Voters()
	if c.failed() {
		return
	}
	c.rng.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	for _, id := range voters[:(len(voters)-1)/2] {
		c.nodes[id-1].kill()
	}
	time.Sleep(pollEvery)
	ctx, cancel := context.WithTimeout(context.Background(), changeWithin)
	defer cancel()
	var removing sync.WaitGroup
	defer removing.Wait()
	for _, id := range voters[max(len(voters)-2, 0):] {
		n := c.nodes[id-1]
		others := slices.DeleteFunc(c.members(), func(by *node) bool { return by == n || by.running == nil })
		if len(others) > 0 {
			n.leaving = time.Time{}
			removing.Go(func() { c.remove(ctx, oneOf(c.rng, others...), n) })
		}
	}
}

// heals checks liveness after the faults: every member serves, and every removed server exits.
func (c *cluster) heals() bool {
	c.note("healed")
	began := time.Now()
	healed := c.settle() && c.eventually("a removed server has not exited", func(context.Context) bool {
		return !slices.ContainsFunc(c.present(), func(n *node) bool {
			return c.raft.Removed(n.id) && n.running.service != nil // otherwise it still waits to be added
		})
	})
	c.result.Recovery = time.Since(began)
	return healed
}
