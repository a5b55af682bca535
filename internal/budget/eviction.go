package budget

import (
	"cmp"
	"slices"
	"time"
)

// reclaim evicts holders of a flooded account until it is within its Output limit. It spares the
// last one, so that a response of any size can be sent to a client that reads.
func (p *Pool) reclaim(a *account) {
	if !p.flooded(a) {
		return
	}
	suspects := a.suspects(Output)
	for ; len(suspects) > 1 && !p.fits(a, Output, 0); suspects = suspects[1:] {
		suspects[0].evict()
	}
}

// suspect is a holder and how long its client has been blocking it.
type suspect struct {
	*Holder
	stalled time.Duration
}

// suspects returns the evictable holders of one kind: those that have been blocked longest first,
// then those that hold most.
func (a *account) suspects(k Kind) (all []suspect) {
	now := time.Now()
	for h := range a.busy {
		if h.interrupt != nil && h.holds(k) > 0 {
			all = append(all, suspect{h, h.stalled(now).Truncate(reviewEvery)})
		}
	}
	slices.SortFunc(all, func(x, y suspect) int {
		return cmp.Or(cmp.Compare(y.stalled, x.stalled), cmp.Compare(y.holds(k), x.holds(k)), cmp.Compare(x.number, y.number))
	})
	return all
}

// scheduleReview starts the timer if any account may be at a limit.
func (p *Pool) scheduleReview() {
	if !p.reviewing && max(p.Held(Input), p.Held(Output)) > p.Free() {
		p.reviewing = true
		time.AfterFunc(reviewEvery, p.review)
	}
}

// review evicts stalled holders, and passes on the memory that other accounts have freed.
func (p *Pool) review() {
	p.mu.Lock()
	defer p.mu.Unlock()
	accounts := p.byOutput()
	for _, a := range accounts {
		p.reclaim(a)
		if !p.fits(a, Input, 0) {
			a.evictStalledSenders()
		}
		p.reviewReaders(a)
	}
	for _, a := range accounts {
		p.grant(a)
	}
	p.reviewing = false
	p.scheduleReview()
	if !p.reviewing {
		for _, a := range accounts {
			a.stalled = 0
		}
	}
}

func (a *account) evictStalledSenders() {
	for _, s := range a.suspects(Input) {
		if s.stalled >= StallMax {
			s.evict()
		}
	}
}

// reviewReaders counts a's stalled Output, and evicts as many of its holders as it takes to serve the
// responses that wait.
func (p *Pool) reviewReaders(a *account) {
	suspects := a.suspects(Output)
	a.stalled = 0
	for _, s := range suspects {
		if s.stalled >= StallMax {
			a.stalled += s.ownOutput()
			s.setPassed(0) // or they would use up the allowance of prompt clients
		}
	}
	p.grant(a)
	p.grantPassing(a)
	for _, s := range suspects {
		if a.waiting[Output].Len() == 0 || s.stalled < ReadStallMax {
			return
		}
		a.stalled -= s.ownOutput()
		s.evict()
		p.grant(a)
	}
}
