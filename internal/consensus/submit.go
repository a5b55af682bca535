package consensus

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/coxswain-io/coxswain/internal/consensus/pack"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// submissions tracks this process's unapplied Submits by sequence number.
type submissions struct {
	last  atomic.Uint64
	large atomic.Int32 // number of open submissions that exceed [pack.EntryBytesMax]

	mu   sync.Mutex
	open map[uint64]openSubmission
}

type openSubmission struct {
	applied chan struct{} // nil unless a copy is awaited
	resent  bool
}

// await returns a channel that closes when the next copy of an entry is applied.
func (s *submissions) await(seq uint64) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.open[seq]
	if e.applied == nil {
		e.applied = make(chan struct{})
		s.open[seq] = e
	}
	return e.applied
}

// awaited reports whether a submission is open and waits for a copy to be applied.
func (s *submissions) awaited(seq uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open[seq].applied != nil
}

func (s *submissions) markResent(seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[seq] = openSubmission{applied: s.open[seq].applied, resent: true}
}

func (s *submissions) isResent(seq uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open[seq].resent
}

func (s *submissions) remove(seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, seq)
}

// applied wakes the submission seq when a copy of its entry has been applied.
func (s *submissions) applied(seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.open[seq]; e.applied != nil {
		close(e.applied)
		s.open[seq] = openSubmission{resent: e.resent}
	}
}

// submitter gets commands into the log, and retries until they are applied.
type submitter struct {
	*env
	succession *succession
	boot       uint64
	packer     *pack.Packer           // used while this replica leads
	entries    *transport.EntrySender // connection to the leader's packer

	submissions submissions
}

// submit implements [Log.Submit]. It sends the first copy to the leader through via if possible. If
// via is nil, Raft forwards it.
func (s *submitter) submit(ctx context.Context, cmd []byte, via *transport.EntrySender) error {
	sub, err := s.newSubmission(cmd, via)
	if err != nil {
		return err
	}
	defer sub.Close()
	for ; err == nil && !sub.done; err = sub.Wait(ctx) {
		// Do not send another copy once ctx is done. Wait may return nil even then, if the leader
		// has also changed.
		if err := ctx.Err(); err != nil {
			return err
		}
		sub.Send()
	}
	return err
}

// propose proposes entry to Raft, and returns nil if the proposal is rejected. A leader whose own
// removal is pending rejects all proposals: it can commit nothing, and its log must stop growing so
// that a follower can catch up and take over.
func (s *submitter) propose(entry []byte, timeout time.Duration) *dragonboat.RequestState {
	if s.succession.OwnRemoval() != 0 && s.leads() {
		return nil
	}
	return s.raft.propose(entry, timeout)
}

// handOver gives an entry to the leader, which packs it with those of other replicas. It reports
// false if the entry must be proposed to Raft.
func (s *submitter) handOver(via *transport.EntrySender, to *view, entry []byte, pipelined bool) bool {
	leader := to.leader
	if via == nil || leader == 0 || s.cfg.PackLevel == 0 || s.cfg.Level() < s.cfg.PackLevel || !pipelined && len(entry) > pack.EntryBytesMax {
		return false
	}
	voters := s.raft.shardInfo().Replicas
	name, votes := voters[leader]
	switch {
	case !votes || len(voters) == 1:
		return false
	case leader == s.cfg.ReplicaID:
		return s.pack(leader, entry, pipelined)
	case pipelined:
		return via.SendPipelined(leader, to.term, name, entry, to.changed)
	}
	return via.Send(leader, to.term, name, entry, s.pacer.ticks(handOverTicks))
}

func (s *submitter) pack(from uint64, entry []byte, pipelined bool) bool {
	if pipelined {
		return s.packer.AddPipelined(entry)
	}
	return s.packer.Add(from, entry)
}

func (s *submitter) takeEntry(from uint64, entry []byte) bool     { return s.take(from, entry, false) }
func (s *submitter) takePipelined(from uint64, entry []byte) bool { return s.take(from, entry, true) }

// take adds an entry sent by the peer from to the next pack. If this replica is not the leader or
// the entry cannot be packed, it proposes the entry to Raft instead. It returns false if the entry
// is malformed or did not originate from that peer.
func (s *submitter) take(from uint64, entry []byte, pipelined bool) bool {
	if by, _, ok := splitEntry(entry); !ok || by.replica != from {
		return false
	}
	if !s.leads() || !s.pack(from, entry, pipelined) {
		s.propose(entry, s.pacer.commitTimeout(0, 0))
	}
	return true
}

// startPack proposes a pack once, without waiting for the result. If the pack is lost, the replicas
// that sent its entries retry them.
func (s *submitter) startPack(entry []byte) {
	s.succession.AwaitTransfer()
	if s.leads() {
		s.propose(entry, s.pacer.commitTimeout(len(entry), 0))
	}
}

// proposePack proposes a pack until it is applied or this replica loses leadership. It gives up
// then because the replicas that sent the entries retry them, and a stale copy must not be proposed
// in a later term.
func (s *submitter) proposePack(entry []byte) {
	for sentIn := s.leadership.view(); sentIn.leader == s.cfg.ReplicaID && sentIn == s.leadership.view(); {
		// Use the longest timeout: a leader cannot lose its own proposal, so another copy would
		// only add to the backlog.
		request := s.propose(entry, s.pacer.commitTimeout(len(entry), retryDoublingsMax))
		if done, err := s.awaitApplied(s.ctx, sentIn.changed, nil, request, sentIn); done || err != nil {
			return
		}
	}
}

// awaitApplied returns true when the submission has been applied, false when it should be proposed
// again. request is nil if there was no leader, or Dragonboat rejected the proposal.
func (s *submitter) awaitApplied(ctx context.Context, applied, lost <-chan struct{}, request *dragonboat.RequestState, sentIn *view) (bool, error) {
	proposal := NewProposal(sentIn.leader, sentIn.term, request != nil)
	var outcome chan dragonboat.RequestResult
	if request != nil {
		outcome = request.AppliedC()
	}
	var rested <-chan time.Time
	for now := sentIn; !proposal.Due(now.leader, now.term); {
		if proposal.Resting() && rested == nil {
			rested = time.After(retryTicks * s.cfg.Tick)
		}
		select {
		case <-applied:
			return true, nil
		case result := <-outcome:
			request.Release()
			if result.Completed() {
				return true, nil
			}
			outcome = nil
			if result.Timeout() {
				proposal.Lost()
			} else {
				proposal.Dropped()
			}
		case <-now.changed:
			now = s.leadership.view()
		case <-lost:
			return false, nil
		case <-rested:
			proposal.Rested()
		case <-ctx.Done():
			return false, ctx.Err()
		case <-s.closing:
			return false, ErrClosed
		}
	}
	return false, nil
}
