package consensus

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// succession carries out both sides of a leadership transfer. It implements
// [transport.Leadership].
//
// Raft drops all proposals from the start of a transfer until it succeeds or an election timeout
// has passed. So a leader starts one only to a follower that keeps up, and holds proposals back
// meanwhile.
type succession struct {
	*env
	durable   *disk.DurableIndex
	transport *transport.Transport
	peers     *peers

	transfers chan uint64 // capacity 1: the target of a transfer that a member has requested
	campaigns chan view   // capacity 1: a leader's request that this replica take over
	turn      chan struct{}
	underWay  atomic.Pointer[chan struct{}] // closed when the transfer ends; nil if there is none
	// voters is the number of voters last seen. It is owned by Dragonboat's event goroutine.
	voters int
}

func (s *succession) Transfer(to uint64) { trySend(s.transfers, to) }
func (s *succession) Campaign(leader, term uint64) {
	trySend(s.campaigns, view{leader: leader, term: term})
}
func (s *succession) OwnRemoval() uint64 { return s.durable.OwnRemoval() }

// Heir returns the voter to ask to take over while this leader's own removal is pending; see
// [transport.Leadership]. It picks a different voter every half election timeout, because any one
// voter may be down, and asking all of them to campaign would split the vote.
func (s *succession) Heir() uint64 {
	others := s.raft.voters()
	delete(others, s.cfg.ReplicaID)
	if len(others) == 0 {
		return 0
	}
	turn := time.Now().UnixNano() / int64(s.pacer.electionTimeout()/2)
	return slices.Sorted(maps.Keys(others))[turn%int64(len(others))]
}

func (s *succession) AwaitTransfer() {
	if ended := s.underWay.Load(); ended != nil {
		<-*ended
	}
}

// trySend sends v unless c is full.
func trySend[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
}

// run handles other members' requests to transfer or take over leadership, until the log closes.
func (s *succession) run() {
	var campaigns sync.WaitGroup
	defer campaigns.Wait()
	for {
		select {
		case to := <-s.transfers:
			_ = s.handOver(s.ctx, to) // on failure, the member repeats its request
		case asked := <-s.campaigns:
			campaigns.Go(func() { s.campaign(asked.leader, asked.term) })
		case <-s.closing:
			return
		}
	}
}

// handOver makes one attempt to transfer the leadership, if this replica has it. It fails only with
// ctx's error or [ErrClosed].
func (s *succession) handOver(ctx context.Context, to uint64) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	v := s.leadership.view()
	if v.leader != s.cfg.ReplicaID || to == s.cfg.ReplicaID {
		return nil
	}
	if ready, err := s.keepsUp(ctx, v, to); !ready {
		return err
	}
	ended := make(chan struct{})
	s.underWay.Store(&ended)
	defer close(ended)
	defer s.underWay.Store(nil)
	s.raft.transfer(to)
	// A transfer cannot be canceled once Raft has started it, so wait for the outcome even if ctx
	// is done.
	_, err := s.awaitChange(context.Background(), v, s.pacer.electionTimeout()+heartbeatTicks*s.cfg.Tick)
	return err
}

// keepsUp reports whether a follower is ready to take over: it responds, has acknowledged the
// current end of the log, and applies entries within the time that Raft allows for a transfer. It
// waits up to one election timeout for that.
func (s *succession) keepsUp(ctx context.Context, v *view, follower uint64) (bool, error) {
	began, last := time.Now(), s.durable.Load()
	for time.Since(began) < s.pacer.electionTimeout() {
		if s.transport.Acknowledged(follower, v.term) >= last && s.transport.LastHeard(follower).After(began) &&
			s.peers.info(follower).ApplyLag < s.pacer.electionTimeout() {
			return true, nil
		}
		if changed, err := s.awaitChange(ctx, v, successionPoll); changed || err != nil {
			return false, err
		}
	}
	return false, nil
}

// campaign passes a leader's TimeoutNow to Raft repeatedly, until this replica has started an
// election or the leader has given up. Repeating is needed because Dragonboat ignores TimeoutNow
// while any committed entry is unapplied. That is usual under load, but soon ends because the
// leader has stopped proposing.
func (s *succession) campaign(leader, term uint64) {
	began := time.Now()
	for pause := successionPoll; time.Since(began) < s.pacer.electionTimeout(); pause = min(2*pause, s.cfg.Tick) {
		if _, err := s.awaitChange(s.ctx, new(view), pause); err != nil || s.leadership.view().term > term {
			return
		}
		s.transport.Campaign(leader, term)
	}
}

// noteVoters records the number of voters, and starts a new term if this leader has just become the
// only one. Without a new term, a ReadIndex that is pending at that moment would never be
// confirmed, and Dragonboat sends non-voters no heartbeats while one is pending.
func (s *succession) noteVoters(voters int) {
	if v := s.leadership.view(); voters == 1 && s.voters > 1 && v.leader == s.cfg.ReplicaID {
		s.Campaign(0, v.term+1)
	}
	s.voters = voters
}

// awaitChange waits up to d for the view v to change, and reports whether it did. It fails with
// ctx's error or [ErrClosed].
func (e *env) awaitChange(ctx context.Context, v *view, d time.Duration) (bool, error) {
	timeout := time.NewTimer(d)
	defer timeout.Stop()
	select {
	case <-v.changed:
		return true, nil
	case <-timeout.C:
		return false, nil
	case <-e.closing:
		return false, ErrClosed
	case <-ctx.Done():
		return false, ctx.Err()
	}
}
