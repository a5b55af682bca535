package transport

import (
	"slices"

	"github.com/lni/dragonboat/v4/raftpb"
)

// Leadership coordinates leadership transfers on behalf of Raft.
type Leadership interface {
	// Transfer receives a member's request to transfer leadership to the given replica. It must not
	// block.
	Transfer(to uint64)
	// AwaitTransfer blocks while this replica is transferring leadership, during which Raft would
	// drop proposals.
	AwaitTransfer()
	// Campaign receives a leader's request that this replica take over. It must not block, and
	// should call [Transport.Campaign].
	Campaign(leader, term uint64)
	// OwnRemoval returns the index of an uncommitted entry that removes this replica, or 0.
	OwnRemoval() uint64
	// Heir returns the voter that should currently be asked to take over while this replica's own
	// removal is pending.
	Heir() uint64
}

// Campaign tells Raft that the leader of a term wants this replica to start an election now. Raft
// ignores that while committed entries are not applied. If this replica leads, passing leader 0 and
// a later term makes it step down and then campaign.
func (t *Transport) Campaign(leader, term uint64) {
	t.deliver(raftpb.Message{Type: raftpb.TimeoutNow, From: leader, Term: term})
}

// RequestTransfer asks the leader to hand over to another member. The request may be lost. Raft
// would forward it only from a voter.
func (t *Transport) RequestTransfer(leader, to uint64) {
	if p := t.peerOf(leader); p != nil && leader != 0 {
		p.control.request(raftpb.Message{Type: raftpb.LeaderTransfer, Hint: to})
	}
}

// deliver passes a locally generated message to Raft.
func (t *Transport) deliver(m raftpb.Message) {
	m.ShardID, m.To = t.cfg.Shard, t.cfg.Replica
	t.messages(raftpb.MessageBatch{DeploymentId: t.deployment, BinVer: keepAlive.BinVer, Requests: []raftpb.Message{m}})
}

// divert passes a member's messages about transfers to [Config].Leadership, and returns the rest.
func (c *inboundConn) divert(messages []raftpb.Message) []raftpb.Message {
	t := c.t
	leadership := t.cfg.Leadership
	if leadership == nil {
		return messages
	}
	for i := range messages {
		m := &messages[i]
		c.control = c.control || !carriesEntries(m)
		switch m.Type {
		case raftpb.LeaderTransfer:
			leadership.Transfer(m.Hint)
		case raftpb.TimeoutNow:
			leadership.Campaign(m.From, m.Term)
		case raftpb.Propose:
			if leadership.OwnRemoval() != 0 {
				// Drop the proposal, because this leader accepts none while its own removal is
				// pending; see withholdOwnRemoval. The sender retries.
				m.Type, m.Entries = raftpb.NoOP, nil
			} else if !c.control {
				// Hold the proposal until any leadership transfer has ended, but only on a
				// connection that carries nothing but entries. Older releases use one connection
				// for everything, so the acknowledgement that ends the transfer would be stuck
				// behind this proposal.
				leadership.AwaitTransfer()
			}
		case raftpb.ReplicateResp:
			t.withholdOwnRemoval(m, leadership.OwnRemoval())
		}
	}
	return slices.DeleteFunc(messages, func(m raftpb.Message) bool { return m.Type == raftpb.LeaderTransfer })
}

// withoutUnguardedRemoval drops appends that contain an uncommitted removal of this replica, until
// OwnRemoval reports that entry. Raft sends entries before it passes them to the log store, so a
// follower's acknowledgement could otherwise arrive before withholdOwnRemoval knows to lower it.
// Raft resends the dropped append.
func (t *Transport) withoutUnguardedRemoval(messages []raftpb.Message) []raftpb.Message {
	for i := len(messages) - 1; i >= 0; i-- {
		removal := uncommittedRemoval(&messages[i])
		if removal != 0 && removal != t.cfg.Leadership.OwnRemoval() {
			messages = slices.Delete(messages, i, i+1)
		}
	}
	return messages
}

// uncommittedRemoval returns the index of an uncommitted entry in the append m that removes the
// sender, or 0.
func uncommittedRemoval(m *raftpb.Message) uint64 {
	if m.Type != raftpb.Replicate {
		return 0
	}
	for i := range m.Entries {
		e := &m.Entries[i]
		if !e.IsConfigChange() || e.Index <= m.Commit {
			continue
		}
		var change raftpb.ConfigChange
		if change.Unmarshal(e.Cmd) == nil && change.Type == raftpb.RemoveNode && change.ReplicaID == m.From {
			return e.Index
		}
	}
	return 0
}

// withholdOwnRemoval keeps a leader from committing its own removal, by lowering the index in ack
// to just below that entry. Otherwise the leader would exit as the only server that knows of the
// commit, and the others might need its vote to find out.
//
// The leader accepts no further proposals meanwhile. A follower that repeats an acknowledgement has
// therefore stopped receiving new entries, and is asked to take over if it is the current
// [Leadership.Heir].
func (t *Transport) withholdOwnRemoval(ack *raftpb.Message, removal uint64) {
	if removal == 0 || ack.Reject || ack.LogIndex < removal {
		return
	}
	if p := t.peerOf(ack.From); p != nil && p.withheld.Swap(ack.LogIndex) == ack.LogIndex && ack.From == t.cfg.Leadership.Heir() {
		p.control.request(raftpb.Message{Type: raftpb.TimeoutNow, Term: ack.Term})
	}
	ack.LogIndex = removal - 1
}
