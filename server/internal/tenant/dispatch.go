package tenant

import (
	"context"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/server/internal/bulk"
)

// Run proposes held writes until ctx is canceled.
func (s *Scheduler) Run(ctx context.Context) {
	var recheck <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-s.gate.Opened():
			// The gate may admit a write now. First find the writes that no longer need a permit,
			// so that none of them uses up the server's turn.
			s.recheck()
		case <-recheck:
			recheck = nil
			s.recheck()
		}
		grants, largeLeft := s.grant()
		if largeLeft && recheck == nil {
			recheck = time.After(recheckEvery)
		}
		for _, g := range grants {
			g.run()
		}
	}
}

// granted is a held write that has been admitted.
type granted struct {
	client *Client
	write  *Write
	permit *bulk.Permit
}

func (g granted) run() {
	g.write.Propose(g.permit)
	g.client.unproposed.Add(-1)
}

// grant admits held writes round-robin, one per tenant at a time, until every tenant has used its
// share or is waiting for a permit from the gate. It also reports whether large writes are still
// held.
func (s *Scheduler) grant() (grants []granted, largeLeft bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, gateWindow, large := s.now(), 0, s.large
	if s.large > 0 {
		s.sortBacklog(now)
		gateWindow = s.gate.Window()
	}
	s.gateFull = false
	for more := true; more; {
		s.countAtGate()
		before := len(grants)
		for _, f := range s.backlogged {
			grants = s.grantNext(grants, f, gateWindow, now)
		}
		s.dropDrained()
		more = len(grants) > before
	}
	if s.large < large {
		s.oldestFirst = !s.oldestFirst
	}
	grants = s.grantTurn(grants, gateWindow, now)
	return grants, s.large > 0
}

// The remaining methods require s.mu.

func (s *Scheduler) countAtGate() {
	needsNoPermit := func(c *Client) bool { return !c.held[0].needsPermit() }
	s.atGate = 0
	for _, f := range s.backlogged {
		if !slices.ContainsFunc(f.waiting, needsNoPermit) {
			s.atGate++
		}
	}
}

// grantNext appends the next admissible write of f, if it has one.
func (s *Scheduler) grantNext(grants []granted, f *flow, gateWindow int, now time.Duration) []granted {
	for _, c := range f.waiting {
		for i, w := range c.candidates() {
			if !s.withinShare(f, w, now) {
				if s.large == 0 { // the other clients' writes count against the same share
					return grants
				}
				break
			}
			if !w.needsPermit() {
				return append(grants, s.take(c, i, nil, now))
			}
			if permit := s.permitFor(w); permit != nil {
				return append(grants, s.take(c, i, permit, now))
			}
			if w.Bytes <= gateWindow {
				s.gateFull = true
				break
			}
		}
	}
	return grants
}

// candidates returns the held writes that may be admitted next: the oldest one, or all of them if c
// is unordered.
func (c *Client) candidates() []*Write {
	if c.Unordered {
		return c.held
	}
	return c.held[:1]
}

// take admits c.held[i], and moves c to the end of its tenant's round-robin order.
func (s *Scheduler) take(c *Client, i int, permit *bulk.Permit, now time.Duration) granted {
	w, f := c.held[i], c.flow
	c.held = without(c.held, i)
	f.waiting = without(f.waiting, slices.Index(f.waiting, c))
	if len(c.held) > 0 {
		f.waiting = append(f.waiting, c)
	}
	c.since = now
	if w.isLarge() {
		f.since = now
		s.large--
	}
	s.admit(c, w, now)
	return granted{c, w, permit}
}

// without removes queue[i], in time proportional to i.
func without[T any](queue []*T, i int) []*T {
	copy(queue[1:], queue[:i])
	queue[0] = nil
	return queue[1:]
}
