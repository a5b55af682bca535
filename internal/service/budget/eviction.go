package budget

import (
	"cmp"
	"slices"
	"time"
)

// reclaim evicts holders if a's Output is above the eviction threshold (see reclaimShare), and
// continues until a is back within its normal Output limit. It never evicts the last holder, so
// that a response of any size can be sent to a client that keeps reading.
func (p *Pool) reclaim(a *account) {
	if !p.flooded(a) {
		return
	}
	suspects := a.suspects(Output)
	for ; len(suspects) > 1 && !p.fits(a, Output, 0); suspects = suspects[1:] {
		suspects[0].evict()
	}
}

// A suspect is a candidate for eviction, with the time for which its client has been stalled.
type suspect struct {
	*Holder
	stalled time.Duration
}

// suspects returns the evictable holders with memory of kind k, sorted by longest stall and then by
// highest usage.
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

// scheduleReview arranges for [Pool.review] to run soon if any account may be at its Input or
// Output limit.
func (p *Pool) scheduleReview() {
	if !p.reviewing && max(p.Held(Input), p.Held(Output)) > p.Free() {
		p.reviewing = true
		time.AfterFunc(reviewEvery, p.review)
	}
}

// review evicts stalled holders, and grants waiting reservations with any memory that other
// accounts have freed.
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

// reviewReaders recomputes how much of a's Output belongs to clients that have stopped reading, and
// evicts as many of those clients as necessary to serve the responses that wait for memory.
func (p *Pool) reviewReaders(a *account) {
	suspects := a.suspects(Output)
	a.stalled = 0
	for _, s := range suspects {
		if s.stalled >= StallMax {
			a.stalled += s.ownOutput()
			// Small responses may bypass the queue only up to a total size. Stop counting this
			// stalled client towards that total, so that it does not hold up clients that do read.
			s.setPassed(0)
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
