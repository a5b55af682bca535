package offers

import (
	"maps"
	"slices"
	"sync/atomic"
)

// VotersMax is the largest number of voters among which the leader and one follower form a
// majority.
const VotersMax = 3

// An Offer says that the leader of Term has synced its log up to Index. The entries from First onward
// are from that term.
type Offer struct{ Term, First, Index uint64 }

// Settled reports whether Raft's own ReadIndex can no longer miss the offered entry, because the
// entry has been applied or the offer's term has ended. term is the replica's durable term, and
// applied is the index of the last entry that it has applied.
func (o Offer) Settled(term, applied uint64) bool { return applied >= o.Index || term > o.Term }

// A Replica gives a [Leader] the current state of its replica.
type Replica struct {
	ID uint64
	// Led returns the latest term that the replica has led, and the index of that term's first
	// entry.
	Led func() (term, first uint64)
	// CommitLimit returns the last synced index, stopping before any membership change whose commit
	// is not synced.
	CommitLimit func() uint64
	Voters      func() map[uint64]string // applied voters' addresses by ID
	Term        func() uint64            // latest term on disk
}

// A Leader makes and remembers a replica's offers. The zero value is ready to use. Only one goroutine may
// call Make.
type Leader struct {
	latest atomic.Pointer[Offer]
}

// Make returns the offer to send after a sync, and the voters to send it to. It returns no voters
// if no offer may be made. index and term identify the last entry of that sync. The entry must be a
// command, because Raft's internal entries are never reported as applied, so the offer would not
// become [Offer.Settled]. The checks must stay in the order of the rules in the package comment.
func (l *Leader) Make(r *Replica, term, index uint64) (_ Offer, to []uint64) {
	led, first := r.Led()
	o := Offer{Term: term, First: first, Index: index}
	if led != term || index <= l.Raise(term, 0) || index > r.CommitLimit() {
		return Offer{}, nil
	}
	voters := r.Voters()
	if len(voters) > VotersMax || voters[r.ID] == "" {
		return Offer{}, nil
	}
	to = slices.DeleteFunc(slices.Sorted(maps.Keys(voters)), func(id uint64) bool { return id == r.ID })
	if r.Term() != term {
		return Offer{}, nil
	}
	l.latest.Store(&o)
	return o, to
}

// Latest returns the latest offer, or the zero value.
func (l *Leader) Latest() Offer {
	if o := l.latest.Load(); o != nil {
		return *o
	}
	return Offer{}
}

// Raise returns the index that a read must wait for, given this replica's commit index as the
// leader of term: the higher of commit and the index of the latest [Offer]. A follower may have
// committed an offered entry before the leader knows, and the read must not miss it.
//
// An offer from a later term counts too, because it follows everything committed before it. An offer
// from an earlier term is ignored, because its entry is either below the commit index or lost.
func (l *Leader) Raise(term, commit uint64) uint64 {
	if o := l.Latest(); o.Term >= term {
		return max(commit, o.Index)
	}
	return commit
}
