package raftcheck

// ExpectAnswer returns a check for the response to a read query that a replica receives now. term
// is the replica's latest term. If it claims to lead, index is the commit index that it confirms.
func (c *Checker) ExpectAnswer(replica uint64) func(term uint64, leads bool, index uint64) {
	d := c.disk(replica)
	voted, declared, offer := d.voted, d.declared, d.offer
	return func(term uint64, leads bool, index uint64) {
		switch {
		case term < voted:
			c.fail("R7: server %d confirms reads in term %d after it has voted in term %d", replica, term, voted)
		case !leads:
		case index < declared:
			c.fail("R7: server %d confirms reads at index %d after it has applied or sent commit index %d", replica, index, declared)
		case term == offer.term && index < offer.index:
			c.fail("R7: server %d confirms reads at index %d after it has offered entry %d", replica, index, offer.index)
		case d.Term == term && index <= d.last() && d.terms[index] != term:
			c.fail("R7: server %d confirms reads in term %d with entry %d of term %d", replica, term, index, d.terms[index])
		}
	}
}

// ExpectRead returns a check for a linearizable read that begins now. It takes the index of the last
// command that the replica has applied when the read completes.
//
// An offered entry counts even if no follower has it yet, because the replica cannot know that. The
// read may miss it only if it is lost.
func (c *Checker) ExpectRead(replica uint64) func(applied uint64) {
	var declared uint64
	var offers []entryID
	for _, d := range c.disks {
		declared = max(declared, d.declared)
		offers = append(offers, d.offer)
	}
	return func(applied uint64) {
		for index := applied + 1; index <= declared && index < uint64(len(c.committed)); index++ {
			if c.entries[entryID{index, c.committed[index]}].command {
				c.fail("R10: server %d serves a read without entry %d, which was declared committed before", replica, index)
				return
			}
		}
		for _, o := range offers {
			c.checkSkipped(replica, applied, o)
		}
	}
}

// checkSkipped checks that an offer's commands after applied are lost, or arranges for commit to check it.
func (c *Checker) checkSkipped(replica, applied uint64, offer entryID) {
	first := entryID{applied + 1, offer.term}
	for first.index <= offer.index && !c.entries[first].command {
		first.index++
	}
	if first.index > offer.index {
		return
	}
	if c.isCommitted(first) || !c.termOver(offer.term) {
		c.fail("R10: server %d serves a read without entry %d, which was offered before", replica, first.index)
	}
	c.skipped[first] = replica
}

// termOver reports whether any replica has synced a later term.
func (c *Checker) termOver(term uint64) bool {
	for _, d := range c.disks {
		if d.Term > term {
			return true
		}
	}
	return false
}
