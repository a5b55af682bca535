package server

import (
	"context"
	"io"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/server/internal/links"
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
	Pipeline(cmd []byte) (consensus.Submission, error)
	Window() consensus.Window
	Barrier(w consensus.Waiter)
	Ready(ctx context.Context) error
	Replayed() bool
	Boot() uint64
	Starts() uint64
	Close() error

	Leader() (replica, term uint64, known bool)
	IsLeader() bool
	TransferLeadership(ctx context.Context) error
	TransferLeadershipTo(ctx context.Context, to uint64) error
	Candidate(ctx context.Context, raftAddr string) (uint64, error)
	AddMember(ctx context.Context, id uint64, raftAddr string) error
	AddObserver(ctx context.Context, id uint64, raftAddr string) error
	PromoteObserver(ctx context.Context, id uint64) error
	UpdateMember(ctx context.Context, id uint64, raftAddr string) error
	RemoveMember(ctx context.Context, id uint64) error
	PrepareLevel(ctx context.Context, level uint64) error
	PrepareLevelByMajority(ctx context.Context, level uint64) error

	links.Prober
	Status() consensus.Status
	MemberLevels(ctx context.Context) []consensus.MemberLevel
	PeerWatchers(context.Context) map[uint64][]byte
	MajorityStopped() bool
	Round() time.Duration
	CommitTimeout() time.Duration
	DiskStalled() bool
	WriteMetrics(w io.Writer)
	Credentials() *tlsfiles.Credentials
	ReloadTLS() error
}

func openLog(cfg consensus.Config, m consensus.Machine) (Log, error) {
	l, err := consensus.Open(cfg, m)
	if err != nil {
		return nil, err // avoid a non-nil Log that holds a nil pointer
	}
	return l, nil
}

// raftLog holds the server's [Log], which is nil until it has been opened.
type raftLog struct {
	Log

	// otherClock is set if the lease runs on a custom [Config.Clock]. The log measures real time,
	// so its measurements then cannot be compared with the lease duration.
	otherClock bool
}

// forProposer returns the proposer's view of the log. Entries are pipelined only while serves
// returns true, because the oldest feature levels cannot order them.
func (l *raftLog) forProposer(serves func() bool) proposer.Log {
	return proposer.Log{Submit: l.Submit, Pipeline: l.Pipeline, Window: func() consensus.Window {
		if !serves() {
			return consensus.Window{}
		}
		return l.Window()
	}}
}

func (l *raftLog) term() uint64 {
	_, term, _ := l.Leader()
	return term
}

// slowness returns how much longer than attachTimeout a commit may currently take. The commit time
// is capped at the lease duration: with slower commits the lease could not be renewed in time to
// keep a session attached, so waiting longer is pointless.
func (l *raftLog) slowness() time.Duration {
	if l.otherClock {
		return 0
	}
	return max(0, min(l.CommitTimeout(), session.LeaseMS*time.Millisecond)-attachTimeout)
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
