package consensus

import "testing"

// A follower can lose its leader and find it again in the same term.
func TestProposalIsDueWhenItsLeaderReturns(t *testing.T) {
	for name, fail := range map[string]func(*Proposal){
		"lost":    (*Proposal).Lost,
		"dropped": func(p *Proposal) { p.Dropped(); p.Rested() },
	} {
		p := NewProposal(1, 7, true)
		if p.Due(1, 7) || !p.Due(2, 8) {
			t.Errorf("%s: a proposal under way must be due only under a new leader", name)
		}
		if fail(&p); p.Due(0, 7) {
			t.Errorf("%s: the proposal is due without a leader", name)
		}
		if !p.Due(1, 7) {
			t.Errorf("%s: the proposal is not due when its leader returns", name)
		}
	}
}
