package transport

import (
	"slices"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/internal/offers"
)

// isOffer reports whether m carries an [offers.Offer]. An offer is encoded as a NoOP with a commit
// index, which Raft itself never sends.
func isOffer(m *raftpb.Message) bool { return m.Type == raftpb.NoOP && m.Commit != 0 }

// Offer sends a voter an offer without blocking. It may be lost, or replaced by a later one.
func (t *Transport) Offer(to uint64, o offers.Offer) {
	p := t.peerOf(to)
	if p == nil {
		return
	}
	select {
	case <-p.control.offers:
	default:
	}
	select {
	case p.control.offers <- raftpb.Message{Type: raftpb.NoOP, Term: o.Term, LogIndex: o.First, Commit: o.Index}:
	default:
	}
}

// Progress describes the entries that a leader has sent to a member.
type Progress struct {
	Sent           uint64 // index of the last entry sent
	Unacknowledged int    // bytes of entries not yet acknowledged
}

// Progress returns a member's progress. It is unknown until the member has accepted entries on its current
// connection, because Raft begins by sending the newest ones, however far behind the member is.
func (t *Transport) Progress(replica uint64) (_ Progress, known bool) {
	p := t.peerOf(replica)
	if p == nil {
		return Progress{}, false
	}
	return p.data.progress()
}

func (d *dataLane) progress() (_ Progress, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return Progress{Sent: d.window.last, Unacknowledged: d.window.bytes}, d.window.confirmed
}

// takeOffers handles the offers among a member's messages, and returns the rest.
func (t *Transport) takeOffers(from *contact, messages []raftpb.Message) []raftpb.Message {
	for i := range messages {
		if m := &messages[i]; isOffer(m) && m.From == from.replica {
			t.commit(m.From, m.Term, from.offers.Offered(offers.Offer{Term: m.Term, First: m.LogIndex, Index: m.Commit}))
		}
	}
	return slices.DeleteFunc(messages, func(m raftpb.Message) bool { return isOffer(&m) })
}

// applyOffers applies the rules of package offers to outgoing messages. On a follower, it commits
// offered entries as they are acknowledged; those entries must already be on disk. On a leader, it
// raises the index in ReadIndex responses to include the latest offer.
func (t *Transport) applyOffers(messages []raftpb.Message) {
	for i := range messages {
		switch m := &messages[i]; {
		case m.Type == raftpb.ReplicateResp && !m.Reject:
			t.commit(m.To, m.Term, t.contacts.of(m.To).offers.Acknowledged(m.Term, m.LogIndex))
		case m.Type == raftpb.ReadIndexResp && t.cfg.Offers != nil:
			m.LogIndex = t.cfg.Offers.Raise(m.Term, m.LogIndex)
		}
	}
}

// commit tells the local Raft that the entry at index is committed, by delivering an empty append
// in the leader's name. It does nothing if index is 0. Raft checks the append like any other, and
// its response merely repeats an earlier acknowledgement.
func (t *Transport) commit(leader, term, index uint64) {
	if index != 0 {
		t.deliver(raftpb.Message{Type: raftpb.Replicate, From: leader, Term: term, LogIndex: index, LogTerm: term, Commit: index})
	}
}
