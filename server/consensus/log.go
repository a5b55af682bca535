package consensus

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/internal/tlsfiles"
	"github.com/coxswain-io/coxswain/server/consensus/addressbook"
	"github.com/coxswain-io/coxswain/server/consensus/disk"
	"github.com/coxswain-io/coxswain/server/consensus/readindex"
	"github.com/coxswain-io/coxswain/server/consensus/transport"
)

// Log is one replica of the replicated log. It is safe for concurrent use.
type Log struct {
	env

	// Immutable after Open.
	machine     Machine
	dir         *dataDir
	boot        uint64
	founded     bool // this start created the cluster
	transport   *transport.Transport
	credentials *tlsfiles.Credentials // for the raft port; nil: plaintext
	book        *addressbook.Book
	files       *disk.RaftFS // nil until Dragonboat is configured
	detach      func()       // from Dragonboat's loggers

	// The parts. Each owns its state and locks; connect gives them their dependencies.
	submitter      submitter
	barrier        barrier
	roster         roster
	locator        locator
	adapter        adapter
	firstStart     firstStart
	guard          rollbackGuard
	history        peerHistory
	snapshots      snapshotSchedule
	snapshotWriter snapshotWriter
	peers          peers
	strays         strays
	durable        disk.DurableIndex
	reads          readindex.Record

	started atomic.Bool // the replica may have made promises

	cancel  context.CancelFunc // cancels ctx
	running sync.WaitGroup     // the parts' goroutines
	close   sync.Once
	ended   error // what Close returned
}

// Boot returns the number of this start. It is higher than that of any start before on this data directory.
func (l *Log) Boot() uint64 { return l.boot }

// Leader returns the leader as this replica knows it. known is false if it knows none.
func (l *Log) Leader() (replica, term uint64, known bool) {
	v := l.leadership.view()
	return v.leader, v.term, v.leader != 0
}

// IsLeader reports whether this replica believes that it leads. Another may already have been elected.
func (l *Log) IsLeader() bool { return l.leads() }

// Status is a replica's view of the cluster at one moment.
type Status struct {
	Replica uint64
	Leader  uint64 // 0: none is known
	Term    uint64
	Applied uint64 // log index up to which the machine has been brought
	Boot    uint64
	Ready   bool // the log has been replayed
	// Members are the raft addresses of the voting members by id, Joining of those who have no vote yet, and Observers of those who get none.
	Members   map[uint64]string
	Joining   map[uint64]string
	Observers map[uint64]string
	// OpenToAll is why everybody who reaches the raft port can change all data, and what ends that. Empty: nobody can, or only from this
	// machine.
	OpenToAll string
}

// Status returns what this replica knows. Members are those in the applied part of the log. Joining and Observers are as new as the last contact
// with the leader.
func (l *Log) Status() Status {
	v := l.leadership.view()
	joining, observers := l.roster.learners(), l.roster.observers()
	voters := l.raft.voters() // last, so that a member being promoted is in one of the lists
	maps.DeleteFunc(joining, func(id uint64, _ string) bool { return observers[id] != "" || voters[id] != "" })
	return Status{
		Replica: l.cfg.ReplicaID, Leader: v.leader, Term: v.term, Applied: l.applied.Load(),
		Boot: l.boot, Ready: l.ready.Load(), Members: l.book.Addrs(voters), Joining: l.book.Addrs(joining), Observers: l.book.Addrs(observers),
		OpenToAll: l.cfg.openToAll(),
	}
}

// raiseApplied notes that the machine has been brought to a log index.
func (l *Log) raiseApplied(index uint64) {
	for {
		old := l.applied.Load()
		if index <= old {
			return
		}
		if l.applied.CompareAndSwap(old, index) {
			l.barrier.noteApplied(index)
			return
		}
	}
}

// Close stops the replica and waits for all its goroutines. Waiting calls fail with [ErrClosed]. It does not hand over the leadership. The
// machine is not used after it returns. A second call does nothing.
func (l *Log) Close() error {
	l.close.Do(func() {
		close(l.closing)
		l.cancel()
		l.running.Wait()
		l.raft.close()
		l.history.save(true)
		l.detach()
		l.ended = l.dir.close()
	})
	return l.ended
}

// Submit puts cmd into the log and returns nil when this replica has applied it. Without a leader it waits for one. When the leader changes,
// or a proposal is rejected, lost or late, it proposes another copy. So cmd may be applied several times, even after Submit has returned,
// and the machine must give it its effect only once.
//
// It fails with ctx's error or [ErrClosed]; then the command may or may not be applied, now or later, here or elsewhere.
// It fails with [ErrCommandTooLarge] without any effect. cmd is not retained. Any number of goroutines may submit, but
// their order in the log is then arbitrary; one after the other keeps it.
func (l *Log) Submit(ctx context.Context, cmd []byte) error { return l.submitter.submit(ctx, cmd) }

// Barrier calls w.BarrierDone once everything that any server acknowledged before this call has
// been applied here, so that a local read is linearizable. Without a leader that takes
// indefinitely. Barrier itself does not block.
func (l *Log) Barrier(w Waiter) { l.barrier.add(w) }

// Ready is the blocking form of Barrier. It fails with ctx's error or [ErrClosed].
func (l *Log) Ready(ctx context.Context) error {
	w := make(onceWaiter, 1)
	l.Barrier(w)
	select {
	case err := <-w:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Credentials returns the TLS files of the raft port, nil if it has none.
func (l *Log) Credentials() *tlsfiles.Credentials { return l.credentials }

// ReloadTLS reads the TLS files of the raft port, also if they seem to be unchanged. Open connections stay as they are.
func (l *Log) ReloadTLS() error {
	if l.credentials == nil {
		return nil
	}
	return l.credentials.Reload()
}
