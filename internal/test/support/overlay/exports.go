package overlay

// logExports are the methods that a deterministic build adds to consensus.Log.
const logExports = `package consensus

import (
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/readindex"
)

// SimAnswerRead returns how the log would respond to a read query now.
func (l *Log) SimAnswerRead() readindex.Answer { return l.answerRead() }

// SimOnDeliver calls f with each message that the transport passes to Raft although no peer has sent it.
func (l *Log) SimOnDeliver(f func(raftpb.Message)) { l.transport.SimOnDeliver = f }

// SimBeforeOffer calls f each time before the leader reads the voters for an offer.
func (l *Log) SimBeforeOffer(f func()) {
	voters := l.offerer.replica.Voters
	l.offerer.replica.Voters = func() map[uint64]string {
		f()
		return voters()
	}
}

// SimIgnoreLag makes the leader offer entries however far its followers lag. Safety must not depend on that.
func (l *Log) SimIgnoreLag(ignore bool) { l.offerer.simIgnoreLag = ignore }

// SimIgnoreObservers makes the leader offer entries beside an observer, as it does until it notices one.
func (l *Log) SimIgnoreObservers() { l.offerer.simIgnoreObservers = true }
`

// exported gives a simulation access to the steps of the log that its disk and network do not show.
func exported() []Replacement {
	const transport, deliver = "type Transport struct {", "func (t *Transport) deliver(m raftpb.Message) {"
	const offerer, keepUp = "type offerer struct {", "func (o *offerer) followersKeepUp(index uint64) bool {"
	const adapt = "hasObserver bool) {"
	return []Replacement{
		{File: "internal/consensus/simexports.go", New: logExports},
		{File: "internal/consensus/transport/transport.go", Old: transport, New: transport + " SimOnDeliver func(raftpb.Message);"},
		{File: "internal/consensus/transport/leadership.go", Old: deliver, New: deliver + " if t.SimOnDeliver != nil { t.SimOnDeliver(m) };"},
		{File: "internal/consensus/offerer.go", Old: offerer, New: offerer + " simIgnoreLag, simIgnoreObservers bool;"},
		{File: "internal/consensus/offerer.go", Old: adapt, New: adapt + " hasObserver = hasObserver && !o.simIgnoreObservers;"},
		{File: "internal/consensus/offerer.go", Old: keepUp, New: keepUp + " if o.simIgnoreLag { return true };"},
	}
}
