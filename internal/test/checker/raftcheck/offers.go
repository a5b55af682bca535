package raftcheck

import (
	"slices"

	"github.com/lni/dragonboat/v4/raftpb"
)

// offers checks an offer that is about to leave its sender.
func (c *Checker) offers(m *raftpb.Message) {
	d, o := c.disk(m.From), entryID{m.Commit, m.Term}
	suffice := func(cfg config) bool { return len(cfg.voters) <= 3 && cfg.voters[m.From] && cfg.voters[m.To] }
	switch {
	case c.leaders[m.Term] != 0 && c.leaders[m.Term] != m.From: // an offer may overtake its term's first append
		c.fail("R9: server %d makes an offer in term %d, which it has not led", m.From, m.Term)
	case d.Term == m.Term && !d.has(o.index, o.term):
		c.fail("R9: server %d offers the unsynced entry %d", m.From, o.index)
	case !c.isCommitted(o) && !slices.ContainsFunc(c.configsAt(d, o.index), suffice):
		c.fail("R9: server %d offers entry %d to server %d, but the two are no majority", m.From, o.index, m.To)
	case !c.entries[o].command:
		c.fail("R9: server %d offers entry %d, which is not a command of term %d", m.From, o.index, o.term)
	case d.Term == m.Term && c.changePending(d, o.index):
		c.fail("R9: server %d offers entry %d before it has synced the commit of a membership change", m.From, o.index)
	}
	d.offer = o
	c.disk(m.To).offered[o.term] = max(c.disk(m.To).offered[o.term], o.index)
	c.observe(Offered, m.From)
}

// configsAt returns the memberships that a leader may have used for the entry at index. It may not
// have applied the latest change when it synced that entry.
func (c *Checker) configsAt(leader *durable, index uint64) []config {
	before := slices.DeleteFunc(slices.Clone(c.configs), func(cfg config) bool { return cfg.index > index })
	if latest := before[len(before)-1:]; leader.applied == latest[0].index && index > leader.lastThen {
		return latest
	}
	return before[max(0, len(before)-2):]
}

// changePending reports whether d's log has a membership change between its commit index and index.
func (c *Checker) changePending(d *durable, index uint64) bool {
	for ; index > d.Commit; index-- {
		if c.entries[entryID{index, d.terms[index]}].change != nil {
			return true
		}
	}
	return false
}

// Message is a Raft message, which callers only pass on.
type Message = raftpb.Message

// Injects checks a message that a replica passes to its own Raft. An append stands for an offer, and
// must be justified even if Raft would reject it.
func (c *Checker) Injects(replica uint64, m *Message) {
	if m.Type != raftpb.Replicate {
		return
	}
	d, id := c.disk(replica), entryID{m.Commit, m.Term}
	_, exists := c.entries[id]
	switch {
	case c.leaders[id.term] != m.From || !d.holdsOffer(id.index, id.term):
		c.fail("R9: server %d commits entry %d in term %d without an offer of that term", replica, id.index, id.term)
	case !exists:
		c.fail("R9: server %d commits entry %d by an offer of term %d, but the entry is older", replica, id.index, id.term)
	case d.Term <= id.term && !d.has(id.index, id.term): // a later leader may have replaced it
		c.fail("R9: server %d commits the offered entry %d of term %d before it has synced it", replica, id.index, id.term)
	}
}

// Offer returns the index of a replica's latest offer, or 0.
func (c *Checker) Offer(replica uint64) uint64 { return c.disk(replica).offer.index }

// holdsOffer reports whether an offer to d covers an entry.
func (d *durable) holdsOffer(index, term uint64) bool { return index <= d.offered[term] }

// confirms checks a leader's response to a ReadIndex.
func (c *Checker) confirms(m *raftpb.Message) {
	asker := c.disk(m.To)
	if o := asker.reads[m.Hint]; o.term == m.Term && m.LogIndex < o.index {
		c.fail("R7: server %d confirms a ReadIndex at %d after it has offered entry %d", m.From, m.LogIndex, o.index)
	}
	delete(asker.reads, m.Hint)
}
