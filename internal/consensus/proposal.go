package consensus

// Proposal decides when a command is proposed to Raft again. It is a pure state machine, without a
// clock or channels.
//
//	accepted ──▶ under way ── lost ───────────────▶ idle ──▶ again, as soon as a leader is known
//	                 │ dropped                       ▲
//	refused ─────────┴──────▶ resting ── a moment ───┘
//
// After a leader change, a retry is due in any state, because the old leader may have lost the
// proposal. An unchanged leader and term do not prove that the proposal arrived, because a follower
// can lose contact with its leader and regain it.
type Proposal struct {
	leader, term uint64 // the leader and term when the proposal was sent
	state        proposalState
}

type proposalState uint8

const (
	proposalIdle     proposalState = iota // not submitted to Raft
	proposalUnderWay                      // Raft will report the outcome
	proposalResting                       // rejected or dropped; awaiting the retry delay
)

// NewProposal returns the state of a proposal that was made under the given leader and term.
// accepted reports whether Raft accepted it. A leader of 0 means that none was known, so nothing
// was proposed.
func NewProposal(leader, term uint64, accepted bool) Proposal {
	p := Proposal{leader: leader, term: term}
	switch {
	case accepted:
		p.state = proposalUnderWay
	case leader != 0:
		p.state = proposalResting
	}
	return p
}

// Dropped records that Raft dropped the proposal for lack of a leader or during a transfer. Call
// [Proposal.Rested] after a short delay.
func (p *Proposal) Dropped() { p.state = proposalResting }

// Rested records that the retry delay has elapsed.
func (p *Proposal) Rested() { p.state = proposalIdle }

// Lost records that the proposal timed out.
func (p *Proposal) Lost() { p.state = proposalIdle }

// Resting reports whether the proposal is waiting for the retry delay, after which the caller must
// call [Proposal.Rested].
func (p *Proposal) Resting() bool { return p.state == proposalResting }

// Due reports whether to retry, given the current leader.
func (p *Proposal) Due(leader, term uint64) bool {
	return leader != 0 && (p.state == proposalIdle || leader != p.leader || term != p.term)
}
