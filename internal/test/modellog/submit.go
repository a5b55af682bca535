package modellog

import (
	"bytes"
	"context"
	"slices"

	"github.com/coxswain-io/coxswain/server/consensus"
)

// submission is a Submit that has not returned. Guarded by Cluster.mu.
type submission struct {
	entry     entry
	applied   chan struct{}      // closed some time after the first copy was applied
	proposal  consensus.Proposal // the newest copy: the real log's rules say when another one is due
	proposed  uint64             // how many there were
	pipelined bool               // the caller retries, so applied also closes when another copy is due
}

// Submit puts cmd into the log and returns nil when this replica has applied it, as consensus.Log does.
func (l *Log) Submit(ctx context.Context, cmd []byte) error {
	if len(cmd) == 0 || len(cmd) > consensus.CommandBytesMax {
		return consensus.ErrCommandTooLarge
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	c := l.cluster
	s := &submission{applied: make(chan struct{})}
	c.mu.Lock()
	if l.over {
		c.mu.Unlock()
		return consensus.ErrClosed
	}
	l.sequence++
	s.entry = entry{cmd: bytes.Clone(cmd), from: origin{replica: l.disk.id, boot: l.boot, seq: l.sequence}}
	l.submissions = append(l.submissions, s)
	l.propose(s)
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		l.withdraw(s)
	}()
	return l.await(ctx, s)
}

func (l *Log) await(ctx context.Context, s *submission) error {
	select {
	case <-s.applied:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-l.closing:
		return consensus.ErrClosed
	}
}

// propose gives the replica a copy to pass on to the leader, as the real log gives one to Dragonboat. By the time that it does
// so the leader may be gone, of which the log has not heard: then the copy is dropped. What is lost on the way is noticed when the
// time is up. The caller holds Cluster.mu, here and below.
func (l *Log) propose(s *submission) {
	s.proposed++
	copy, e, rates := s.proposed, s.entry, l.cluster.rates
	s.proposal = consensus.NewProposal(l.view.leader, l.view.term, l.view.leader != 0)
	if l.view.leader == 0 {
		return
	}
	newest := func(then func()) func() {
		return func() {
			if s.proposed == copy {
				then()
				l.reconsider(s)
			}
		}
	}
	if copy == 1 && l.disk.rng.IntN(2) == 0 { // otherwise there is no connection to the leader
		l.send(l.view.leader, func(w *Log) { w.pack(e) })
		l.after(submitElections*rates.Election+about(l.disk.rng, rates.Delay), newest(s.proposal.Lost))
		return
	}
	l.after(about(l.disk.rng, rates.Delay/ownShare), func() {
		if l.leader != 0 {
			l.send(l.leader, func(w *Log) { w.take(e) })
			l.after(submitElections*rates.Election+about(l.disk.rng, rates.Delay), newest(s.proposal.Lost))
			return
		}
		newest(s.proposal.Dropped)()
		l.after(rates.Election/restShare+about(l.disk.rng, rates.Delay/ownShare), newest(s.proposal.Rested))
	})
}

// pack collects an entry that was handed over, and proposes it a little later with others that have come. By then this replica may lead no more.
func (l *Log) pack(e entry) {
	if l.packed = append(l.packed, e); len(l.packed) > 1 {
		return
	}
	l.after(about(l.disk.rng, l.cluster.rates.Delay), func() {
		for _, e := range l.packed {
			l.take(e)
		}
		l.packed = nil
	})
}

// reconsider proposes a submission again if that is due.
func (l *Log) reconsider(s *submission) {
	switch {
	case !slices.Contains(l.submissions, s) || !s.proposal.Due(l.view.leader, l.view.term):
	case s.pipelined:
		l.release(s.entry.from)
	default:
		l.propose(s)
	}
}

// proposeAgain reconsiders all submissions when the leader has changed, each at an instant of its own.
func (l *Log) proposeAgain() {
	for _, s := range l.submissions {
		l.after(about(l.disk.rng, l.cluster.rates.Delay/ownShare), func() { l.reconsider(s) })
	}
}

// withdraw proposes a submission no more, and reports whether it still was.
func (l *Log) withdraw(s *submission) bool {
	i := slices.Index(l.submissions, s)
	if i >= 0 {
		l.submissions = slices.Delete(l.submissions, i, i+1)
	}
	return i >= 0
}

// release lets the Submit of an entry return, if it is one of this start and the first copy. Each returns at an instant of
// its own.
func (l *Log) release(from origin) {
	if from.replica != l.disk.id || from.boot != l.boot {
		return
	}
	for _, s := range l.submissions {
		if s.entry.from == from {
			l.withdraw(s)
			l.after(about(l.disk.rng, l.cluster.rates.Delay/ownShare), func() { close(s.applied) })
			return
		}
	}
}
