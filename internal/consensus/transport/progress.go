package transport

import (
	"slices"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// Replication is a leader's view of one follower in one term.
type Replication struct {
	Heard     time.Time // arrival of its latest heartbeat response
	Electable bool      // see [Config].Electable
	// Position changes whenever the follower acknowledges more entries, receives more of a large
	// frame, or narrows the search for the end of its log.
	Position uint64
}

// followerReport accumulates a follower's responses within one term.
type followerReport struct {
	term       uint64
	heard      time.Time
	electable  bool
	bulkSteps  uint64 // the follower's Transport.bulkSteps + 1; 0 if not reported
	rejected   uint64 // the lowest index at which it has rejected an append
	rejections uint64 // how many times rejected has decreased
}

// annotate adds this replica's receive progress and whether it could win an election to a heartbeat
// response, in two fields that Raft ignores there. Probes are not used for this, because a fault
// that blocks entries may also block probes.
func (t *Transport) annotate(response *raftpb.Message) {
	response.LogIndex = 1 + t.bulkSteps.Load()
	response.Reject = t.cfg.Electable != nil && !t.cfg.Electable()
}

// noteResponse records a heartbeat response or a rejected append, and ignores other messages.
func (c *contact) noteResponse(m *raftpb.Message) {
	rejection := m.Type == raftpb.ReplicateResp && m.Reject
	if m.Type != raftpb.HeartbeatResp && !rejection {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r := &c.report
	if m.Term > r.term {
		*r = followerReport{term: m.Term}
	}
	switch {
	case m.Term < r.term:
	case !rejection:
		r.heard, r.bulkSteps, r.electable = time.Now(), m.LogIndex, !m.Reject
	case r.rejected == 0:
		// Every reconnection causes one rejection, so the first one does not count as progress.
		r.rejected = m.LogIndex
	case m.LogIndex < r.rejected:
		r.rejected = m.LogIndex
		r.rejections++
	}
}

// Replication returns the state of a follower, or the zero value if it has not responded in term.
func (t *Transport) Replication(follower, term uint64) Replication {
	c := t.contacts.of(follower)
	c.mu.Lock()
	report := c.report
	c.mu.Unlock()
	if report.term != term {
		return Replication{}
	}
	return Replication{
		Heard: report.heard, Electable: report.electable,
		Position: t.Acknowledged(follower, term) + report.bulkSteps + report.rejections,
	}
}

// Reconnect replaces the connection that carries entries to a follower.
func (t *Transport) Reconnect(follower uint64) {
	if p := t.peerOf(follower); p != nil {
		p.data.interrupt()
	}
}

// Resign gives up leadership of term by dropping all further outgoing messages of that term. To
// Raft this looks like a partition: the followers elect another leader, and this one steps down for
// lack of responses. Unlike a transfer, it does not need a successor that has the whole log.
func (t *Transport) Resign(term uint64) { t.resigned.Store(term) }

// withoutResigned returns messages without those of the term passed to Resign. It does not modify
// the original slice.
func (t *Transport) withoutResigned(messages []raftpb.Message) []raftpb.Message {
	term := t.resigned.Load()
	resigned := func(m raftpb.Message) bool { return m.Term == term }
	if term == 0 || !slices.ContainsFunc(messages, resigned) {
		return messages
	}
	return slices.DeleteFunc(slices.Clone(messages), resigned)
}
