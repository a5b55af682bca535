package consensus

// Proposal decides when a command is proposed to Raft again. It has no clock and no channels.
//
//	accepted ──▶ under way ── lost ───────────────▶ idle ──▶ again, as soon as a leader is known
//	                 │ dropped                       ▲
//	refused ─────────┴──────▶ resting ── a moment ───┘
//
// A new leader makes it due in any state, because the old one may have lost it. The same leader in
// the same term does not prove that it arrived: a follower can lose its leader and find it again.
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

// NewProposal describes a proposal that was made while leader was known in term. accepted is
// whether Raft accepted it. Without a leader (0) it was not made.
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
