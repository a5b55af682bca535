package raftcheck

import (
	"maps"
	"slices"

	"github.com/lni/dragonboat/v4/raftpb"
)

// Applies checks that a replica may apply the entry at index.
func (c *Checker) Applies(replica, index uint64) {
	c.commit(replica, index, "applies entry")
	c.disk(replica).declared = max(c.disk(replica).declared, index)
	if d, latest := c.disk(replica), c.configs[len(c.configs)-1].index; d.applied < latest && latest < index {
		d.applied, d.appends, d.lastThen = latest, 0, d.last()
	}
}

// follows reports whether a replica is still a follower of the leader of term.
func (c *Checker) follows(replica, term uint64) bool {
	d, leader := c.disk(replica), c.leaders[term]
	if d.lastTerm() > term && slices.Equal(c.Voters(), []uint64{replica}) {
		return false // a sole voter wins its election and commits in a single update
	}
	return term == d.Term && leader != 0 && leader != replica
}

// commit checks a replica's claim that the log is committed up to index. The first claim for an
// entry comes from the leader that committed it, or from a follower with an offer.
func (c *Checker) commit(replica, index uint64, claim string) {
	d := c.disk(replica)
	if index > d.last() {
		c.fail("R1: server %d %s %d, but has synced only %d entries", replica, claim, index, d.last())
		return
	}
	if known := min(index, uint64(len(c.committed)-1)); d.terms[known] != c.committed[known] {
		c.fail("R4: server %d %s %d, but its entry %d is not the committed one", replica, claim, index, known)
		return
	}
	for next := uint64(len(c.committed)); next <= index; next++ {
		term := d.terms[next]
		change := c.entries[entryID{next, term}].change
		leaderTerm := term
		if next > d.inherits {
			leaderTerm = max(term, d.Term)
		}
		if initial := change != nil && change.Initialize; !initial && !c.onMajority(d, next, term, leaderTerm) {
			c.fail("R4: server %d %s %d, but no majority has synced entry %d and an entry of term %d", replica, claim, index, next, leaderTerm)
			return
		}
		if c.follows(replica, term) && !d.holdsOffer(next, term) {
			c.fail("R9: server %d %s %d, which its leader has neither committed nor offered", replica, claim, next)
		}
		if change != nil && d.holdsOffer(next, term) {
			c.fail("R9: server %d commits the membership change %d before its leader", replica, next)
		}
		if reader := c.skipped[entryID{next, term}]; reader != 0 {
			c.fail("R10: server %d has served a read without entry %d, which was offered before and is now committed", reader, next)
		}
		c.settledIn = append(c.settledIn, leaderTerm)
		if c.committed = append(c.committed, term); change != nil && c.reconfigure(next, change) {
			if c.Removed(replica) {
				c.fail("R6: server %d commits its own removal, or a change after it", replica)
			}
			c.observe(Changed, replica)
		}
		if c.observe(Committed, replica); d.holdsOffer(next, term) {
			c.observe(Outran, replica)
		}
	}
}

func (c *Checker) isCommitted(id entryID) bool {
	return id.index < uint64(len(c.committed)) && c.committed[id.index] == id.term
}

// unsyncedAppends bounds the records with entries that a replica has not synced: one is being
// synced, one is queued, and Raft is assembling one.
const unsyncedAppends = 3

// onMajority reports whether a majority has an entry and a log that reaches leaderTerm. A leader
// commits with the previous voters until it has applied the latest change, and may declare that a
// few syncs later.
func (c *Checker) onMajority(leader *durable, index, term, leaderTerm uint64) bool {
	configs := c.configs[max(0, len(c.configs)-2):]
	if latest := configs[len(configs)-1:]; leader.applied == latest[0].index && leader.appends > unsyncedAppends && !leader.holdsOffer(index, term) {
		configs = latest
	}
	return slices.ContainsFunc(configs, func(cfg config) bool {
		return 2*c.count(cfg, func(d *durable) bool { return d.has(index, term) && d.lastTerm() >= leaderTerm }) > len(cfg.voters)
	})
}

func (c *Checker) count(cfg config, match func(*durable) bool) (n int) {
	for id := range cfg.voters {
		if match(c.disk(id)) {
			n++
		}
	}
	return n
}

// reconfigure applies a committed change, unless it does not refer to its predecessor.
func (c *Checker) reconfigure(index uint64, change *raftpb.ConfigChange) (applied bool) {
	last := c.configs[len(c.configs)-1]
	if !change.Initialize && change.ConfigChangeId != last.index {
		return false
	}
	next := config{index: index, voters: maps.Clone(last.voters)}
	switch change.Type {
	case raftpb.AddNode:
		next.voters[change.ReplicaID] = true
	case raftpb.RemoveNode:
		next.removed = change.ReplicaID
		delete(next.voters, change.ReplicaID)
	}
	c.configs = append(c.configs, next)
	return true
}

// Removed reports whether a replica's removal is committed.
func (c *Checker) Removed(replica uint64) bool { return c.removal(replica) > 0 }

// removal returns the position in configs of a replica's removal, or -1.
func (c *Checker) removal(replica uint64) int {
	return slices.IndexFunc(c.configs, func(cfg config) bool { return cfg.removed == replica })
}

// Acknowledged checks that an operator may be told that a replica has gained or lost its vote. The
// cluster must then survive any failures that its new membership tolerates.
func (c *Checker) Acknowledged(replica uint64, votes bool) {
	i := c.removal(replica)
	if votes {
		i = slices.IndexFunc(c.configs, func(cfg config) bool { return cfg.voters[replica] })
	}
	c.checkChange(replica, i, "is acknowledged", func(voters int) int { return voters/2 + 1 })
}

// Exits checks that a replica may exit as removed. The remaining voters must then be able to
// continue without it.
func (c *Checker) Exits(replica uint64) {
	c.checkChange(replica, c.removal(replica), "makes it exit", func(int) int { return 1 })
}

// checkChange checks that enough voters know that configs[i] is committed.
func (c *Checker) checkChange(replica uint64, i int, effect string, needed func(voters int) int) {
	if i < 0 {
		c.fail("R6: the change of server %d %s, but is not committed", replica, effect)
		return
	}
	cfg := c.configs[i]
	knowing := c.count(cfg, func(d *durable) bool { return d.Commit >= cfg.index })
	// A later change implies that a majority knows of this one, and may have removed those servers.
	if i == len(c.configs)-1 && cfg.voters[replica] != c.configs[i-1].voters[replica] && knowing < needed(len(cfg.voters)) {
		c.fail("R6: the change of server %d %s, but only %d of %d voters have synced its commit", replica, effect, knowing, len(cfg.voters))
	}
}
