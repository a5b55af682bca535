package tenant

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// shareMin is the least work that a tenant may have in flight.
const shareMin = 4

// Scheduler holds writes back in front of the proposer while there is [Contention]. Tenants with a
// backlog split a window equally, and a tenant's connections take turns. Holding a write does not
// block its connection, which keeps serving heartbeats. A connection's writes stay in order.
type Scheduler struct {
	Contention Contention

	now  func() time.Duration
	wake chan struct{} // capacity 1: held writes may be admissible

	mu         sync.Mutex
	window     window
	namespaces map[string]*flow // those with scheduled writes
	backlogged []*flow          // those with held writes
}

// flow is the scheduled writes of one tenant.
type flow struct {
	namespace string
	clients   int       // with scheduled writes
	inFlight  int       // total cost
	waiting   []*Client // those with held writes, in round-robin order
}

// Client is the scheduler's state for one connection. The zero value is ready to use.
type Client struct {
	unproposed atomic.Int32 // held writes whose Propose has not returned

	// Guarded by Scheduler.mu.
	flow     *flow // nil without scheduled writes
	held     []Write
	inFlight []admission
}

// Write is a write to schedule.
type Write struct {
	Namespace string // empty if the connection is its own tenant
	Cost      int
	Release   bool // see [Releases]
	Propose   func()
	Discard   func() // called instead of Propose by [Scheduler.Close], under its lock; may be nil
}

type admission struct {
	cost int
	at   time.Duration
}

// NewScheduler returns a scheduler that reads a monotonic clock.
func NewScheduler(now func() time.Duration) *Scheduler {
	return &Scheduler{now: now, wake: make(chan struct{}, 1), namespaces: map[string]*flow{}}
}

// Applies reports whether c's next write must go through Submit. If not, c proposes it directly.
func (s *Scheduler) Applies(c *Client) bool { return s.Contention.Present() || c.unproposed.Load() > 0 }

// Submit proposes w, or holds it for Run and returns true. Applies and Submit must not be called
// concurrently for one client.
func (s *Scheduler) Submit(c *Client, w Write) (held bool) {
	s.mu.Lock()
	f, now := s.join(c, w.Namespace), s.now()
	// A release skips its tenant's queue, unless it is part of a pipeline of deletes.
	admissible := len(f.waiting) == 0 && f.inFlight < s.share(now) || w.Release && len(c.inFlight) < shareMin
	if admissible && c.unproposed.Load() == 0 {
		c.admit(w.Cost, now)
		s.mu.Unlock()
		w.Propose()
		return false
	}
	defer s.mu.Unlock()
	if len(f.waiting) == 0 {
		s.backlogged = append(s.backlogged, f)
		s.signal()
	}
	if len(c.held) == 0 {
		f.waiting = append(f.waiting, c)
	}
	c.held = append(c.held, w)
	c.unproposed.Add(1)
	return true
}

// Done reports that c's oldest submitted write has been applied. It must not follow Close.
func (s *Scheduler) Done(c *Client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := c.inFlight[0]
	c.inFlight = c.inFlight[1:]
	c.flow.inFlight -= a.cost
	s.window.completed(a.at, s.now(), a.cost)
	if len(c.inFlight)+len(c.held) == 0 {
		s.leave(c)
	}
}

// Resume admits held writes in place of those that are done. Calling it once after a batch of Done
// calls lets their successors share a log entry.
func (s *Scheduler) Resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.signal()
}

// Close discards c's held writes and frees its part of the window. It must be called again after a
// Submit that raced with it.
func (s *Scheduler) Close(c *Client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := c.flow
	if f == nil {
		return
	}
	for _, a := range c.inFlight {
		f.inFlight -= a.cost
	}
	for _, w := range c.held {
		if w.Discard != nil {
			w.Discard()
		}
	}
	f.waiting = slices.DeleteFunc(f.waiting, func(other *Client) bool { return other == c })
	s.dropDrained()
	s.leave(c)
	s.signal()
}

// Run proposes held writes until ctx is canceled.
func (s *Scheduler) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
			for _, g := range s.grant() {
				g.run()
			}
		}
	}
}

// granted is a held write that has been admitted.
type granted struct {
	client  *Client
	propose func()
}

func (g granted) run() {
	g.propose()
	g.client.unproposed.Add(-1)
}

// grant admits each backlogged tenant's writes up to its share, or all once contention is over.
func (s *Scheduler) grant() (grants []granted) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	share, contended := s.share(now), s.Contention.Present()
	for _, f := range s.backlogged {
		for len(f.waiting) > 0 && (f.inFlight < share || !contended) {
			c := f.waiting[0]
			w := c.held[0]
			c.held[0], f.waiting[0] = Write{}, nil
			if c.held, f.waiting = c.held[1:], f.waiting[1:]; len(c.held) > 0 {
				f.waiting = append(f.waiting, c)
			}
			c.admit(w.Cost, now)
			grants = append(grants, granted{c, w.Propose})
		}
	}
	s.dropDrained()
	return grants
}

// The remaining methods require s.mu.

func (s *Scheduler) share(now time.Duration) int {
	return max(s.window.at(now)/max(len(s.backlogged), 1), shareMin)
}

func (s *Scheduler) signal() {
	if len(s.backlogged) > 0 {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

func (s *Scheduler) dropDrained() {
	s.backlogged = slices.DeleteFunc(s.backlogged, func(f *flow) bool { return len(f.waiting) == 0 })
}

// join returns c's flow. A client changes namespace only while it has no scheduled writes.
func (s *Scheduler) join(c *Client, namespace string) *flow {
	if c.flow != nil {
		return c.flow
	}
	if c.flow = s.namespaces[namespace]; c.flow == nil {
		if c.flow = (&flow{namespace: namespace}); namespace != "" {
			s.namespaces[namespace] = c.flow
		}
	}
	c.flow.clients++
	return c.flow
}

func (s *Scheduler) leave(c *Client) {
	if c.flow.clients--; c.flow.clients == 0 {
		delete(s.namespaces, c.flow.namespace)
	}
	c.flow, c.held, c.inFlight = nil, nil, nil
}

func (c *Client) admit(cost int, now time.Duration) {
	c.inFlight = append(c.inFlight, admission{cost, now})
	c.flow.inFlight += cost
}
