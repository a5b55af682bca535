package proposer

import (
	"context"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/consensus/pack"
	"github.com/coxswain-io/coxswain/internal/core/state"
)

// Log is the part of [consensus.Log] that a proposer uses.
type Log struct {
	Submit   func(context.Context, []byte) error
	Pipeline func([]byte) (consensus.Submission, error)
	// Window returns the current limits for pipelining. If it is nil or returns the zero value,
	// entries are not pipelined.
	Window func() consensus.Window
}

// sender is the state of [Proposer.Run].
type sender[W any] struct {
	*Proposer[W]
	log    Log
	header state.Header // header of the latest entry
	finish func(*Batch[W])

	spare  *Batch[W]
	entry  []byte
	sentAt time.Time
	linger pack.BatchWait

	flights []flight   // the pipelined entries, oldest first
	waited  chan error // receives the result of the pending Wait on flights[0]
	bytes   int        // total bytes of flights
	cost    int        // total cost of flights
	budget  byteWindow
}

// flight is a pipelined entry.
type flight struct {
	consensus.Submission
	number uint64
	batch  uint64 // the last batch that is complete once this entry is applied
	bytes  int
	cost   int // see [Cost]
}

// Run submits batches until the log fails or ctx is canceled. finish encodes the periodic commands
// of a sealed batch.
func (p *Proposer[W]) Run(ctx context.Context, header state.Header, finish func(*Batch[W]), log Log) (err error) {
	s := &sender[W]{Proposer: p, log: log, header: header, finish: finish, spare: new(Batch[W]), waited: make(chan error, 1)}
	var paced <-chan time.Time
	for due := false; err == nil; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-p.wake:
			due = true
		case <-paced:
			paced = nil
		case err := <-s.waited:
			if err != nil {
				return err
			}
			s.settle(ctx)
		}
		if !due {
			continue
		}
		window, fits := s.window()
		switch early := window.Interval - time.Since(s.sentAt); {
		case !fits: // the window is full; check again when the oldest entry has been applied
		case window.Entries < 2:
			due, err = false, s.sendInLockstep(ctx)
		case early <= 0 || len(s.flights) == 0:
			due, err = false, s.sendPipelined(ctx)
		case paced == nil:
			paced = time.After(early)
		}
	}
	return err
}

// window returns the pipelining limits for the current load, and whether they allow the open batch
// to be sent now.
func (s *sender[W]) window() (w consensus.Window, fits bool) {
	if s.log.Window != nil {
		w = s.log.Window()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.Near && s.loop.closed {
		w = consensus.Window{}
	}
	if len(s.flights) == 0 {
		s.draining = false
		return w, true
	}
	// The entries in flight may be applied together, so they share the cost limit of one batch.
	return w, !s.draining && len(s.flights) < w.Entries && s.cost+s.open.Cost <= BatchBytesMax &&
		s.bytes+s.open.Commands.Bytes() <= s.budget.limit(time.Now())
}

// encode seals the open batch into s.entry, which is empty if there are no commands.
func (s *sender[W]) encode(order state.Order) (f flight, writes int) {
	s.entry = s.entry[:0]
	if cap(s.entry) > keepBytes {
		s.entry = nil
	}
	b, sealed := s.seal(s.spare)
	s.spare = b
	defer b.reset()
	if !b.Empty() {
		s.finish(b)
	}
	if b.Commands.Len() > 0 {
		s.sentAt = time.Now()
		s.header.Number++
		s.header.Order, s.header.TimeMS = order, s.sentAt.UnixMilli()
		s.entry = b.Commands.Entry(s.entry, s.header)
		s.expect(b, s.sentAt)
	}
	return flight{number: s.header.Number, batch: sealed, bytes: b.Commands.Bytes(), cost: b.Cost}, len(b.writers)
}

// sendInLockstep submits the open batch and waits until it is applied.
func (s *sender[W]) sendInLockstep(ctx context.Context) error {
	s.linger.Await(ctx, s.returnedWrites, s.wake)
	f, writes := s.encode(state.OrderNone)
	if len(s.entry) > 0 {
		if err := s.log.Submit(ctx, s.entry); err != nil {
			return err
		}
		// Apply normally claims the waiters. Remove them here in case it could not decode the
		// entry.
		s.Claim(f.number)
		s.linger.Expect(writes, s.sentAt)
	}
	s.applied.Store(f.batch)
	return nil
}

// sendPipelined sends the open batch behind the entries in flight.
func (s *sender[W]) sendPipelined(ctx context.Context) (err error) {
	order, ahead := state.OrderFirst, len(s.flights)
	if ahead > 0 {
		order = state.OrderNext
	}
	f, _ := s.encode(order)
	if len(s.entry) == 0 {
		if ahead > 0 {
			s.flights[ahead-1].batch = f.batch
		} else {
			s.applied.Store(f.batch)
		}
		return nil
	}
	if f.Submission, err = s.log.Pipeline(s.entry); err != nil {
		return err
	}
	f.Send()
	s.flights, s.bytes, s.cost = append(s.flights, f), s.bytes+f.bytes, s.cost+f.cost
	if ahead == 0 {
		s.awaitOldest(ctx)
	}
	return nil
}

func (s *sender[W]) awaitOldest(ctx context.Context) {
	oldest := s.flights[0]
	go func() { s.waited <- oldest.Wait(ctx) }()
}

// settle removes the entries that have been applied, and whose waiters were therefore claimed, from
// s.flights. If not even the oldest has been, it resends all entries in flight.
func (s *sender[W]) settle(ctx context.Context) {
	s.mu.Lock()
	done := int(s.claimed + 1 - s.flights[0].number)
	// Send no new entries after a resend. Resent copies take a slower route, so new entries would
	// overtake them.
	s.draining = s.draining || done == 0
	s.mu.Unlock()
	if done == 0 {
		for _, f := range s.flights {
			f.Send()
		}
	}
	for _, f := range s.flights[:done] {
		f.Close()
		s.bytes, s.cost = s.bytes-f.bytes, s.cost-f.cost
		s.budget.commit(time.Now(), f.bytes)
		s.applied.Store(f.batch)
	}
	s.flights = slices.Delete(s.flights, 0, done)
	if len(s.flights) > 0 {
		s.awaitOldest(ctx)
	}
}
