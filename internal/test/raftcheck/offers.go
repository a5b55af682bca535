package raftcheck

import (
	"slices"

	"github.com/lni/dragonboat/v4/raftpb"
)

// offers checks an offer that is about to leave its sender.
func (c *Checker) offers(m *raftpb.Message) {
	d, o := c.disk(m.From), entryID{m.Commit, m.Term}
	// The leader may not have applied the latest change before the entry.
	before := slices.DeleteFunc(slices.Clone(c.configs), func(cfg config) bool { return cfg.index > o.index })
	suffice := func(cfg config) bool { return len(cfg.voters) <= 3 && cfg.voters[m.From] && cfg.voters[m.To] }
	settled := o.index < uint64(len(c.committed)) && c.committed[o.index] == o.term
	switch {
	case c.leaders[m.Term] != m.From:
		c.fail("R9: server %d makes an offer in term %d, which it has not led", m.From, m.Term)
	case d.Term == m.Term && !d.has(o.index, o.term):
		c.fail("R9: server %d offers the unsynced entry %d", m.From, o.index)
	case !settled && !slices.ContainsFunc(before[max(0, len(before)-2):], suffice):
		c.fail("R9: server %d offers entry %d to server %d, but the two are no majority", m.From, o.index, m.To)
	}
	d.offer = o
	c.disk(m.To).offered[o.term] = max(c.disk(m.To).offered[o.term], o.index)
	c.observe(Offered, m.From)
}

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
