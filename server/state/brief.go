package state

import (
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// The clients of ZooKeeper do not number their writes, and never send one again. So their server numbers the writes, each of them
// acknowledges the one before, and nothing is recorded but how it has ended. What a client has sent before it has attached its session
// again has no effect afterwards: the server's numbers may be used a second time.

// WriteBrief adds a write of a client that never sends it again, and that has attached the session by attempt a. request is the body of
// the frame of a Create, Delete, Set, SetACL, Multi or CloseSession with the next number of the session, and Ack one below. It may have up to
// znode.MaxOpsZooKeeper operations, and guards have only the low 31 bits of a version. refusal is that of [Batch.Write].
//
// Its [Replied] has values instead of an encoded reply. There is none if the session was attached again since. It has [wire.CodeForgotten]
// if the write was applied before, and a code that does not use up the number ([wire.Code.UsesNumber]) if the number is not the next one:
// then the connection cannot go on. It belongs to [LevelZooKeeper] and has no effect before.
func (b *Batch) WriteBrief(id session.ID, a session.Attempt, refusal wire.Code, request []byte) {
	b.begin(commandWriteBrief, 4)
	b.commands = wire.AppendUint(b.commands, uint64(id))
	b.commands = wire.AppendUint(b.commands, uint64(a))
	b.commands = wire.AppendInt(b.commands, int64(refusal))
	b.commands = wire.AppendBytes(b.commands, request)
}

// Identify adds write seq of a session: from then on the client that has attached it by attempt a is who. It does not change which user the
// session belongs to, so the client can attach it again before it has proven who it is. Until it does that the session has the identity of
// the new attachment. It is answered, numbered and void like a write of [Batch.WriteBrief].
func (b *Batch) Identify(id session.ID, a session.Attempt, seq session.Seq, who *access.Identity) {
	b.begin(commandIdentify, 4)
	b.commands = wire.AppendUint(b.commands, uint64(id))
	b.commands = wire.AppendUint(b.commands, uint64(a))
	b.commands = wire.AppendUint(b.commands, uint64(seq))
	b.commands = wire.AppendIdentity(b.commands, who)
}

// identifyAs applies an Identify.
func (s *State) identifyAs(id session.ID, seq session.Seq, who access.Identity) {
	if s.admit(id, seq, seq-min(seq, 1), true) && !s.endOverLimit(id, seq, who.User) {
		s.callers.identify(id, who, s.callers.owner(id))
		s.results = s.results[:0]
		s.recordBrief(id, seq, outcome{})
	}
}

// recordBrief records how write seq has ended, and answers it.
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
