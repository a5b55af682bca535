package offers

import "sync"

// A Follower decides which entries a follower may commit: those that one leader has offered and
// that the follower has acknowledged to that leader, in either order. The zero value is ready to
// use, and safe for concurrent use.
type Follower struct {
	mu                sync.Mutex
	offer             Offer
	ackTerm, ackIndex uint64
	committed         uint64
}

// Offered records an offer from the leader. If the follower may now commit further entries, it
// returns the new commit index, whose entry is from o.Term. Otherwise it returns 0.
func (f *Follower) Offered(o Offer) (commit uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.offer = o
	return f.advance()
}

// Acknowledged records that the replica has synced the log up to index and acknowledged it to the
// leader of term. If the follower may now commit further entries, it returns the new commit index,
// whose entry is from term. Otherwise it returns 0.
func (f *Follower) Acknowledged(term, index uint64) (commit uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if term > f.ackTerm || term == f.ackTerm && index > f.ackIndex {
		f.ackTerm, f.ackIndex = term, index
	}
	if term != f.ackTerm {
		return 0
	}
	return f.advance()
}

func (f *Follower) advance() uint64 {
	index := min(f.offer.Index, f.ackIndex)
	if f.ackTerm != f.offer.Term || index < f.offer.First || index <= f.committed {
		return 0
	}
	f.committed = index
	return index
}
