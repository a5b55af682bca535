package server

import (
	"context"
	"io"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/session"
)

// attachTimeout is how long a connecting client waits for the log to make progress before it is
// sent to another server. It is long enough for several elections.
const attachTimeout = 1500 * time.Millisecond

// Log is the replicated log. [consensus.Log] implements it and documents its methods. Tests can
// substitute another with [Config].OpenLog.
type Log interface {
	Submit(ctx context.Context, cmd []byte) error
	Barrier(w consensus.Waiter)
	Ready(ctx context.Context) error
	Boot() uint64
	Leader() (replica, term uint64, known bool)
	IsLeader() bool
	Status() consensus.Status
	TransferLeadership(ctx context.Context) error
	TransferLeadershipTo(ctx context.Context, to uint64) error
	AddMember(ctx context.Context, id uint64, raftAddr string) error
	RemoveMember(ctx context.Context, id uint64) error
	WriteMetrics(w io.Writer)
	Close() error
}

// processLog is implemented by logs whose members are real processes, which can move and run
// different releases.
type processLog interface {
	AddObserver(ctx context.Context, id uint64, raftAddr string) error
	PromoteObserver(ctx context.Context, id uint64) error
	UpdateMember(ctx context.Context, id uint64, raftAddr string) error
	Candidate(ctx context.Context, raftAddr string) (uint64, error)
	MemberLevels(ctx context.Context) []consensus.MemberLevel
	PeerWatchers(context.Context) map[uint64][]byte
	PrepareLevel(ctx context.Context, level uint64) error
	PrepareLevelByMajority(ctx context.Context, level uint64) error
	Starts() uint64
	Credentials() *tlsfiles.Credentials
}

// timedLog is implemented by logs that measure a real disk and network.
type timedLog interface {
	Timing() *health.Timing
	CommitTimeout() time.Duration
	DiskStalled() bool
}

// sharedLinkLog is implemented by logs in which a large entry can delay those behind it.
type sharedLinkLog interface {
	SubmitAside(ctx context.Context, cmd []byte) error
	Round() time.Duration
}

// pipelinedLog is implemented by logs that let a server have several entries in flight.
type pipelinedLog interface {
	Window() consensus.Window
	Pipeline(cmd []byte) (consensus.Submission, error)
}

func openLog(cfg consensus.Config, m consensus.Machine) (Log, error) {
	l, err := consensus.Open(cfg, m)
	if err != nil {
		return nil, err // avoid a non-nil Log that holds a nil pointer
	}
	return l, nil
}

// raftLog is a [Log] with its optional interfaces resolved. It is empty until open returns.
type raftLog struct {
	Log
	process processLog // may be nil
	timed   timedLog   // may be nil

	// otherClock is set if the lease runs on a custom [Config.Clock]. The log measures real time,
	// so its measurements then cannot be compared with the lease duration.
	otherClock bool
}

func (l *raftLog) open(open func(consensus.Config, consensus.Machine) (Log, error), config consensus.Config, m consensus.Machine) (err error) {
	l.Log, err = open(config, m)
	l.process, _ = l.Log.(processLog)
	l.timed, _ = l.Log.(timedLog)
	return err
}

// forProposer returns the proposer's view of the log. Entries are pipelined only while serves
// returns true, because the oldest feature levels cannot order them.
func (l *raftLog) forProposer(serves func() bool) proposer.Log {
	pipelined, ok := l.Log.(pipelinedLog)
	if !ok {
		return proposer.Log{Submit: l.Submit}
	}
	return proposer.Log{Submit: l.Submit, Pipeline: pipelined.Pipeline, Window: func() consensus.Window {
		if !serves() {
			return consensus.Window{}
		}
		return pipelined.Window()
	}}
}

// submitAside submits cmd without waiting behind this server's other entries.
func (l *raftLog) submitAside(ctx context.Context, cmd []byte) error {
	if shared, ok := l.Log.(sharedLinkLog); ok {
		return shared.SubmitAside(ctx, cmd)
	}
	return l.Submit(ctx, cmd)
}

// round returns the duration of a small commit at the leader, or 0 if it is unknown.
func (l *raftLog) round() time.Duration {
	if shared, ok := l.Log.(sharedLinkLog); ok {
		return shared.Round()
	}
	return 0
}

func (l *raftLog) term() uint64 {
	_, term, _ := l.Leader()
	return term
}

// timing returns the log's measurements, or nil if it has none.
func (l *raftLog) timing() *health.Timing {
	if l.timed == nil {
		return nil
	}
	return l.timed.Timing()
}

func (l *raftLog) diskStalled() bool { return l.timed != nil && l.timed.DiskStalled() }

// slowness returns how much longer than attachTimeout a commit may currently take. The commit time
// is capped at the lease duration: with slower commits the lease could not be renewed in time to
// keep a session attached, so waiting longer is pointless.
func (l *raftLog) slowness() time.Duration {
	if l.timed == nil || l.otherClock {
		return 0
	}
	return max(0, min(l.timed.CommitTimeout(), session.LeaseMS*time.Millisecond)-attachTimeout)
}

// progressTimeout is how long a handshake waits for the log to make progress. While no leader is
// known, it makes no allowance for slow commits, so that clients are told about the missing quorum
// before their own timeouts expire.
func (l *raftLog) progressTimeout() time.Duration {
	if _, _, known := l.Leader(); known {
		return attachTimeout + l.slowness()
	}
	return attachTimeout
}

// credentials returns the TLS credentials of the Raft port, or nil.
func (l *raftLog) credentials() *tlsfiles.Credentials {
	if l.process == nil {
		return nil
	}
	return l.process.Credentials()
}
