package gateway

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// sessionPath identifies a session's use of a lock, an election or a service instance.
type sessionPath struct {
	session client.SessionID
	path    string
}

// slots contains a slot for each lock with acquisitions in progress on this server.
type slots struct {
	mu     sync.Mutex
	active map[sessionPath]*slot
}

// A slot lets one session's concurrent requests for a lock share one ticket (a node in the lock's
// queue). Otherwise the session would queue behind itself, or a request with a short wait would
// withdraw the ticket while another request is still waiting for it.
type slot struct {
	refs    int                 // guarded by slots.mu
	turn    *semaphore.Weighted // held while a request creates or withdraws the ticket
	waiters atomic.Int64        // requests between join and leave
}

// get returns the slot for key. The caller must call done.
func (s *slots) get(key sessionPath) (_ *slot, done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.active[key]
	if found == nil {
		found = &slot{turn: semaphore.NewWeighted(1)}
		s.active[key] = found
	}
	found.refs++
	return found, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		found.refs--
		if found.refs == 0 {
			delete(s.active, key)
		}
	}
}

// join calls enter while no other request is creating or withdrawing the ticket. If enter succeeds,
// the request counts as a waiter and must call leave.
func (s *slot) join(ctx context.Context, enter func() error) error {
	if err := s.turn.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.turn.Release(1)
	err := enter()
	if err == nil {
		s.waiters.Add(1)
	}
	return err
}

// leave ends a request's wait and reports whether the session holds the lock. If ticket was not
// granted and no other request is waiting for it, leave withdraws it.
func (s *slot) leave(
	ctx context.Context, ticket recipes.Ticket, granted bool, withdraw func(context.Context, recipes.Ticket) (bool, error),
) (held bool, err error) {
	if granted {
		s.waiters.Add(-1)
		return true, nil
	}
	if err := s.turn.Acquire(ctx, 1); err != nil {
		s.waiters.Add(-1)
		return false, err
	}
	defer s.turn.Release(1)
	if s.waiters.Add(-1) > 0 {
		return ticket.Held(ctx)
	}
	return withdraw(ctx, ticket)
}
