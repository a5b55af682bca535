package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/coxswain-io/coxswain/internal/consensus/pack"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// Window describes how a replica should overlap its commands under the measured round-trip and
// fsync times. It affects only performance.
type Window struct {
	Entries  int           // maximum commands in flight; below 2, commands should not overlap
	Interval time.Duration // minimum time between two commands
	// Near reports that the servers are so close that disks and CPUs limit commits. Fewer, larger
	// commands then give more throughput.
	Near bool
}

// Submission is a command whose retries the caller controls, so that it can keep several commands
// in order. Its methods must not be called concurrently.
type Submission interface {
	// Send proposes a copy of the command. Copies usually enter the log in the order of their Send
	// calls, but may be lost or reordered. Send may block while the network is congested.
	Send()
	// Wait must follow a Send. It returns nil either when the command has been applied locally or
	// when it is time to call Send again. The caller must check the machine to tell which. Wait
	// returns the same errors as [Log.Submit].
	Wait(ctx context.Context) error
	// Close releases the submission, and may be called repeatedly. Copies that were sent may still
	// be applied.
	Close()
}

// Window returns the current advice on how many commands to keep in flight with [Log.Pipeline].
func (l *Log) Window() Window { return *l.pacer.window.Load() }

// Pipeline returns an unsent submission of cmd, or [ErrCommandTooLarge]. It does not retain cmd.
// Every member must run a release that supports pipelining, which a feature level can ensure.
func (l *Log) Pipeline(cmd []byte) (Submission, error) {
	s, err := l.submitter.newSubmission(cmd, l.submitter.entries)
	if err != nil {
		return nil, err
	}
	s.pipelined = true
	return s, nil
}

// requestLifetime is how long Dragonboat tracks a proposal. It exceeds the time that the largest
// command takes at bandwidthMin, so that Wait decides when to retry.
const requestLifetime = 3 * time.Minute

// submission implements [Submission], and the attempts of [Log.Submit]. The first copy is sent
// directly to the leader's packer if possible, and later ones are proposed to Raft.
type submission struct {
	*submitter
	seq       uint64
	entry     []byte
	buffer    *[]byte                // from entryPool; nil after Close
	via       *transport.EntrySender // sends the first copy to the leader; if nil, Raft forwards it
	pipelined bool
	large     bool // the command exceeds largeCommandBytes, and is counted in submissions.large
	timeouts  int  // number of proposals that timed out

	// The remaining fields describe the latest copy.
	applied    <-chan struct{}
	lost       <-chan struct{} // see losses
	sentIn     *view
	handedOver bool
	request    *dragonboat.RequestState
	done       bool // Wait has seen a copy applied
}

// entryPool recycles the buffers of submissions. Every path that sends an entry copies it first.
var entryPool = sync.Pool{New: func() any { return new([]byte) }}

func (s *submitter) newSubmission(cmd []byte, via *transport.EntrySender) (*submission, error) {
	if len(cmd) == 0 || len(cmd) > CommandBytesMax {
		return nil, ErrCommandTooLarge
	}
	s.stats.submits.Inc()
	from := origin{replica: s.cfg.ReplicaID, boot: s.boot, seq: s.submissions.last.Add(1)}
	buffer := entryPool.Get().(*[]byte)
	*buffer = appendEntry((*buffer)[:0], from, cmd)
	large := len(cmd) > largeCommandBytes
	if large {
		s.submissions.large.Add(1)
	}
	return &submission{submitter: s, seq: from.seq, entry: *buffer, buffer: buffer, via: via, large: large}, nil
}

func (s *submission) Send() {
	first := s.sentIn == nil
	if !first {
		s.submissions.markResent(s.seq)
	}
	from, cmd, _ := splitEntry(s.entry)
	if revised := s.revise(s.seq, cmd); revised != nil {
		s.entry = appendEntry(s.entry[:0], from, revised)
	}
	// Register to be woken when a copy is applied. A pipelined command registers again on every
	// send, because the machine may have ignored an earlier copy that arrived out of order.
	if first || s.pipelined {
		s.applied = s.submissions.await(s.seq)
	}
	s.lost = s.losses.next()
	s.sentIn, s.request = s.leadership.view(), nil
	s.handedOver = first && s.handOver(s.via, s.sentIn, s.entry, s.pipelined)
	if s.sentIn.leader == 0 {
		return
	}
	s.stats.proposals.Inc()
	if !s.handedOver {
		s.request = s.propose(s.entry, requestLifetime)
	}
}

func (s *submission) Wait(ctx context.Context) error {
	if err := s.awaitCopy(ctx); err != nil || s.done {
		return err
	}
	// Before resending a large command, check that it was really lost. That also applies to a
	// pipelined command while any large command is pending, because resending it also resends all
	// later commands.
	resendsLarge := s.large || s.pipelined && s.submissions.large.Load() > 0
	if !resendsLarge || s.cfg.NoOp == nil {
		return nil
	}
	return s.confirmLoss(ctx)
}

// confirmLoss checks whether the latest copy was really lost, by committing a no-op. If the copy
// was only slow, or a new leader has it, it is applied before the no-op and need not be resent.
func (s *submission) confirmLoss(ctx context.Context) error {
	if err := s.submit(ctx, s.cfg.NoOp, nil); err != nil {
		return err
	}
	select {
	case <-s.applied:
		s.done = true
	default:
	}
	return nil
}

// awaitCopy waits until the latest copy has been applied or may be lost.
func (s *submission) awaitCopy(ctx context.Context) (err error) {
	if s.handedOver {
		s.done, err = s.awaitHandedOver(ctx)
		return err
	}
	// The timeout starts now rather than at Send, because the copy may have queued behind others.
	attempt, cancel := context.WithTimeout(ctx, s.pacer.commitTimeout(len(s.entry), s.timeouts))
	defer cancel()
	if s.done, err = s.awaitApplied(attempt, s.applied, s.lost, s.request, s.sentIn); err != context.DeadlineExceeded {
		return err
	}
	if s.request != nil && s.sentIn == s.leadership.view() {
		s.timeouts++
	}
	return ctx.Err()
}

// awaitHandedOver waits for a copy that was sent to the leader's packer. It returns true once the
// copy has been applied, and false if it may be lost and should be proposed to Raft.
func (s *submission) awaitHandedOver(ctx context.Context) (bool, error) {
	late := time.NewTimer(s.pacer.commitTimeout(len(s.entry), 0))
	defer late.Stop()
	select {
	case <-s.applied:
		return true, nil
	case <-s.sentIn.changed:
		return false, nil
	case <-s.lost:
		return false, nil
	case <-late.C:
		s.via.Lost(s.sentIn.leader)
		return false, nil
	case <-ctx.Done():
		return false, ctx.Err()
	case <-s.closing:
		return false, ErrClosed
	}
}

func (s *submission) Close() {
	if s.large {
		s.large = false
		s.submissions.large.Add(-1)
	}
	s.submissions.remove(s.seq)
	if s.buffer != nil && cap(s.entry) <= pack.EntryBytesMax {
		entryPool.Put(s.buffer)
	}
	s.entry, s.buffer = nil, nil
}
