package tenant

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/server/internal/bulk"
)

// recheckEvery is the interval at which [Write].PayloadUnused is called for waiting large writes.
const recheckEvery = 100 * time.Millisecond

func (w *Write) isLarge() bool { return w.Bytes > bulk.SmallBytesMax }

func (w *Write) needsPermit() bool { return w.isLarge() && !w.payloadUnused }

// recheck marks the large writes at the head of each client's queue that no longer need a permit.
// It calls PayloadUnused without holding s.mu, because PayloadUnused takes the state lock.
func (s *Scheduler) recheck() {
	var writes []*Write
	s.mu.Lock()
	for _, f := range s.backlogged {
		for _, c := range f.waiting {
			if w := c.held[0]; w.needsPermit() && w.PayloadUnused != nil {
				writes = append(writes, w)
			}
		}
	}
	s.mu.Unlock()
	for _, w := range writes {
		w.payloadUnused = w.PayloadUnused()
	}
}

// The remaining methods require s.mu.

// permitFor returns a permit if w can be proposed without waiting for the server's turn, and
// otherwise nil.
func (s *Scheduler) permitFor(w *Write) (permit *bulk.Permit) {
	if !s.gateFull {
		permit = s.gate.Admit(w.Bytes)
	}
	if permit == nil && w.Disconnected {
		permit = s.gate.AdmitDisconnected(w.Bytes)
	}
	return permit
}

// sortBacklog sorts the tenants, and each tenant's clients, by how long they have waited. Unless
// s.oldestFirst is set, the waiting time is divided by the cost of the next write, so that a small
// write overtakes a bulk load. The two orders alternate, because always dividing would starve a
// write that is much larger than the others.
func (s *Scheduler) sortBacklog(now time.Duration) {
	urgency := func(since time.Duration, c *Client) float64 {
		if s.oldestFirst {
			return float64(now - since)
		}
		return float64(now-since) / float64(c.held[0].Cost)
	}
	for _, f := range s.backlogged {
		slices.SortStableFunc(f.waiting, func(a, b *Client) int { return cmp.Compare(urgency(b.since, b), urgency(a.since, a)) })
	}
	slices.SortStableFunc(s.backlogged, func(a, b *flow) int {
		return cmp.Compare(urgency(b.since, b.waiting[0]), urgency(a.since, a.waiting[0]))
	})
}

// grantTurn asks the gate for a turn if a held write exceeds the gate's window, and appends one
// such write to grants if it is this server's turn. Every other turn goes to the first such write
// in the backlog. The rest go to a random one, because a client that gives up and retries every few
// seconds might never become the first.
func (s *Scheduler) grantTurn(grants []granted, gateWindow int, now time.Duration) []granted {
	if s.large == 0 {
		s.gate.Turn(0)
		return grants
	}
	var client *Client
	var index, bytes, seen int
	for _, f := range s.backlogged {
		for _, c := range f.waiting {
			for i, w := range c.candidates() {
				if !w.needsPermit() || w.Bytes <= gateWindow {
					continue
				}
				seen++
				if seen == 1 || s.turns%2 == 1 && rand.IntN(seen) == 0 {
					client, index, bytes = c, i, w.Bytes
				}
			}
		}
	}
	permit := s.gate.Turn(bytes)
	if permit == nil {
		return grants
	}
	s.turns++
	grants = append(grants, s.take(client, index, permit, now))
	s.dropDrained()
	s.signal() // wake Run again, to admit later writes and to ask for the next turn
	return grants
}
