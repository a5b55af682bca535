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
