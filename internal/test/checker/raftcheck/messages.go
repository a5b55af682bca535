package raftcheck

import "github.com/lni/dragonboat/v4/raftpb"

// sent checks a message that is about to leave its sender.
func (c *Checker) sent(m *raftpb.Message) {
	d := c.disk(m.From)
	if d.lost {
		c.fail("R5: server %d sends %v, although its data was deleted or rolled back", m.From, m.Type)
		return
	}
	preVote := m.Type == raftpb.RequestPreVote || m.Type == raftpb.RequestPreVoteResp && !m.Reject
	if m.Term > d.Term && !preVote {
		c.fail("R1: server %d sends %v in the unsynced term %d", m.From, m.Type, m.Term)
		return
	}
	current := m.Term == d.Term // otherwise a later leader may have replaced what m refers to
	switch m.Type {
	case raftpb.RequestVote:
		if current && d.Vote != m.From {
			c.fail("R1: server %d campaigns in term %d with an unsynced vote", m.From, m.Term)
		}
	case raftpb.RequestVoteResp:
		if !m.Reject {
			d.voted = max(d.voted, m.Term)
		}
		if current && !m.Reject && d.Vote != m.To {
			c.fail("R1: server %d sends an unsynced vote in term %d", m.From, m.Term)
		}
	case raftpb.ReplicateResp:
		if current && !m.Reject && m.LogIndex > d.last() {
			c.fail("R1: server %d acknowledges the unsynced entry %d", m.From, m.LogIndex)
		}
	case raftpb.NoOP:
		if m.Commit != 0 {
			c.offers(m)
		}
	case raftpb.ReadIndex:
		d.reads[m.Hint] = c.disk(m.To).offer
	case raftpb.ReadIndexResp:
		c.confirms(m)
	case raftpb.Propose:
		if len(m.Entries) > 0 && m.Entries[0].IsConfigChange() {
			c.observe(Forwarded, m.From)
		}
	case raftpb.Replicate, raftpb.Heartbeat:
		if other := c.leaders[m.Term]; other != 0 && other != m.From {
			c.fail("R2: servers %d and %d both lead term %d", other, m.From, m.Term)
		}
		if m.Type == raftpb.Heartbeat && m.Hint != 0 && !c.nominated[m.To] {
			c.fail("R8: server %d asks the non-voter %d to confirm a read", m.From, m.To)
		}
		c.leaders[m.Term] = m.From
		c.match(m.From, m.LogTerm, m.Entries)
		c.commit(m.From, m.Commit, "sends commit index")
		d.declared = max(d.declared, m.Commit)
	}
}
