package tenant

import (
	"context"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/server/internal/bulk"
)

// Run proposes held writes until ctx is canceled.
func (s *Scheduler) Run(ctx context.Context) {
	var pollDue <-chan time.Time
	for {
		pollAll := false
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-s.bulk.Opened():
		case <-pollDue:
			pollDue, pollAll = nil, true
		}
		s.poll(pollAll)
		grants, largeLeft := s.grant()
		if largeLeft && pollDue == nil {
			pollDue = time.After(pollEvery)
		}
		for _, run := range grants {
			run()
		}
	}
}

// grant admits held writes, and returns the calls that propose them. Small writes are admitted
// round-robin, one per tenant at a time, until every tenant has used its share. grant also reports
// whether large writes are still held.
func (s *Scheduler) grant() (grants []func(), largeLeft bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.discarded {
		grants = append(grants, u.Close)
	}
	s.discarded = nil
	now := s.now()
	for more := true; more; {
		s.countOnlyLarge()
		before := len(grants)
		for _, f := range s.backlogged {
			grants = s.grantSmall(grants, f, now)
		}
		s.dropDrained()
		more = len(grants) > before
	}
	return s.grantLarge(grants, now), s.large > 0
}

// The remaining methods require s.mu.

func (s *Scheduler) countOnlyLarge() {
	needsNoPermit := func(c *Client) bool { return !c.held[0].needsPermit() }
	s.onlyLarge = 0
	for _, f := range s.backlogged {
		if !slices.ContainsFunc(f.waiting, needsNoPermit) {
			s.onlyLarge++
		}
	}
}

// grantSmall appends the next admissible write of f that needs no permit, if it has one.
func (s *Scheduler) grantSmall(grants []func(), f *flow, now time.Duration) []func() {
	for _, c := range f.waiting {
		for i, w := range c.candidates() {
			if w.needsPermit() {
				continue
			}
			if s.withinShare(f, w, now) {
				return append(grants, s.take(c, i, nil, now))
			}
			if s.large == 0 { // the other clients' writes count against the same share
				return grants
			}
			break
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

// take admits c.held[i], and moves c to the end of its tenant's round-robin order. It returns the
// call that proposes the write.
func (s *Scheduler) take(c *Client, i int, permit *bulk.Permit, now time.Duration) func() {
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
	return func() {
		w.Propose(permit)
		if w.isLarge() {
			w.Upload.Close()
		}
		c.unproposed.Add(-1)
	}
}

// without removes queue[i], in time proportional to i.
func without[T any](queue []*T, i int) []*T {
	copy(queue[1:], queue[:i])
	queue[0] = nil
	return queue[1:]
}
