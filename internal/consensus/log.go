package consensus

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/consensus/readindex"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// Log is one replica of the replicated log. It is safe for concurrent use.
type Log struct {
	env

	// Immutable after Open.
	machine     Machine
	dir         *dataDir
	boot        uint64
	transport   *transport.Transport
	credentials *tlsfiles.Credentials // TLS credentials of the Raft port; nil for plaintext
	book        *addressbook.Book
	files       *disk.RaftFS // nil until Dragonboat is configured
	detach      func()       // detaches Config.Log from Dragonboat's loggers

	// The components. Each owns its state and locks; newLog and connect set their dependencies.
	submitter      submitter
	barrier        barrier
	roster         roster
	succession     succession
	locator        locator
	adapter        adapter
	offerer        offerer
	firstStart     firstStart
	guard          rollbackGuard
	history        peerHistory
	snapshots      snapshotSchedule
	snapshotWriter snapshotWriter
	damage         damage
	peers          peers
	strays         strays
	claim          atomic.Pointer[claim] // latest message from another cluster, or nil
	durable        disk.DurableIndex
	reads          readindex.Record

	started atomic.Bool // the replica may have voted or acknowledged entries

	cancel  context.CancelFunc // cancels ctx
	running sync.WaitGroup     // the components' goroutines
	close   sync.Once
	ended   error // what Close returned
}

// Boot returns the boot number, which increases with every start on this data directory.
func (l *Log) Boot() uint64 { return l.boot }

// Leader returns the leader as this replica knows it. known is false if it knows none.
func (l *Log) Leader() (replica, term uint64, known bool) {
	v := l.leadership.view()
	return v.leader, v.term, v.leader != 0
}

// IsLeader reports whether this replica believes that it leads. Another may already have been
// elected.
func (l *Log) IsLeader() bool { return l.leads() }

// Status is a replica's view of the cluster at one moment.
type Status struct {
	Replica uint64
	Leader  uint64 // 0 if no leader is known
	Term    uint64
	Applied uint64 // last applied log index
	Boot    uint64
	Ready   bool // the log has been replayed
	// Raft addresses, by ID, of voters, members that are catching up, and observers.
	Members   map[uint64]string
	Joining   map[uint64]string
	Observers map[uint64]string
	// UsedIDs lists the current and former members. It is nil until a leader has been reached.
	UsedIDs []uint64
	// OpenToAll warns that other machines can modify data through the Raft port, and says how to
	// prevent it. It is empty otherwise.
	OpenToAll string
}

// Status returns the local view. Members reflects the applied log; Joining and Observers reflect
// the last contact with the leader.
func (l *Log) Status() Status {
	v := l.leadership.view()
	joining, observers := l.roster.learners(), l.roster.observers()
	// Read the voters last, so that a member that is promoted meanwhile appears in at least one of
	// the lists.
	voters := l.raft.voters()
	maps.DeleteFunc(joining, func(id uint64, _ string) bool { return observers[id] != "" || voters[id] != "" })
	return Status{
		Replica: l.cfg.ReplicaID, Leader: v.leader, Term: v.term, Applied: l.applied.Load(),
		Boot: l.boot, Ready: l.ready.Load(), Members: l.book.Addrs(voters), Joining: l.book.Addrs(joining), Observers: l.book.Addrs(observers),
		UsedIDs: l.roster.usedIDs(), OpenToAll: l.cfg.openToAll(),
	}
}

// backlogged reports whether this replica should accept no entries until it has applied more.
func (l *Log) backlogged() bool { return l.durable.Backlog() > l.cfg.QueueBytes/backlogShare }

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

// Close stops the replica and waits for all its goroutines. Waiting calls fail with [ErrClosed]. It
// does not hand over the leadership. The machine is not used after it returns. A second call does
// nothing.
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

// Submit proposes cmd and returns nil once it is applied locally. It waits for a leader, and
// retries after a leader change or a rejected, lost or late proposal. cmd may therefore be applied
// more than once, even after Submit returns; the machine must deduplicate it.
//
// After ctx's error or [ErrClosed], the command may still be applied on any replica. After
// [ErrCommandTooLarge] it is not. cmd is not retained. Sequential calls are ordered; concurrent
// calls are allowed but unordered.
func (l *Log) Submit(ctx context.Context, cmd []byte) error {
	return l.submitter.submit(ctx, cmd, l.submitter.entries)
}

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

// ReloadTLS rereads the Raft TLS files, even if they appear unchanged. Open connections are
// unaffected.
func (l *Log) ReloadTLS() error {
	if l.credentials == nil {
		return nil
	}
	return l.credentials.Reload()
}
