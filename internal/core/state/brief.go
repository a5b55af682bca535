package state

import (
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// ZooKeeper clients neither number nor resend their writes. Their server numbers the writes
// instead, each write acknowledges the previous one, and only the result code and zxid are
// recorded. Writes sent before a session was reattached have no effect afterwards, because the
// server may reuse their numbers.

// WriteBrief adds a write from a client that never resends it and that attached the session with
// attempt a. request is the frame body of a Create, Delete, Set, SetACL, Multi or CloseSession,
// with the session's next sequence number and an Ack one below. It may contain up to
// znode.MaxOpsZooKeeper operations, and guards hold only the low 31 bits of a version. refusal is
// as in [Batch.Write].
//
// Its [Replied] effect carries values instead of an encoded reply, and is omitted if the session
// has been reattached. The code is [wire.CodeForgotten] if the write was already applied, and a
// code for which [wire.Code.UsesNumber] is false if the write is out of sequence. The connection
// must then be closed. WriteBrief has no effect below [feature.ZooKeeper].
func (b *Batch) WriteBrief(id session.ID, a session.Attempt, refusal wire.Code, request []byte) {
	b.begin(commandWriteBrief, 4)
	b.commands = wire.AppendUint(b.commands, uint64(id))
	b.commands = wire.AppendUint(b.commands, uint64(a))
	b.commands = wire.AppendInt(b.commands, int64(refusal))
	b.commands = wire.AppendBytes(b.commands, request)
}

// Identify adds a command that logs session id in as who, provided that a is still the session's
// latest attach attempt. It counts as the session's write number seq. The session's owner does not
// change, so the client can later reattach before it authenticates; until it does, the session has
// the identity of the new connection. Replies, numbering and reattachment work as in
// [Batch.WriteBrief].
func (b *Batch) Identify(id session.ID, a session.Attempt, seq session.Seq, who *access.Identity) {
	b.begin(commandIdentify, 4)
	b.commands = wire.AppendUint(b.commands, uint64(id))
	b.commands = wire.AppendUint(b.commands, uint64(a))
	b.commands = wire.AppendUint(b.commands, uint64(seq))
	b.commands = wire.AppendIdentity(b.commands, who)
}

// identifyAs applies a [Batch.Identify] command, which changes the identity of session id to who.
func (s *State) identifyAs(id session.ID, seq session.Seq, who access.Identity) {
	if s.admit(id, seq, seq-min(seq, 1), true) && !s.endOverLimit(id, seq, &who) {
		s.setIdentity(id, who, s.callers.owner(id))
		s.recordBrief(id, seq, outcome{})
	}
}

// recordBrief records the result code and zxid of a ZooKeeper client's write number seq, and
// replies to the write.
func (s *State) recordBrief(id session.ID, seq session.Seq, o outcome) {
	s.outcome = wire.AppendBriefOutcome(s.outcome[:0], o.code, s.zxid)
	s.sessions.Record(id, seq, slices.Clone(s.outcome))
	s.repliedBriefly(id, o)
}

func (s *State) repliedBriefly(id session.ID, o outcome) {
	e := Effect{Kind: Replied, Session: id, Zxid: s.zxid, Code: o.code, Failed: o.failed}
	if o.code == wire.CodeOK {
		e.Results = s.results
	} else if e.Failed == nil {
		e.Failed = &znode.Error{}
	}
	s.effects = append(s.effects, e)
}
