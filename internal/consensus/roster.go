package consensus

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/coxswain-io/coxswain/internal/base/duty"
	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// roster caches the membership. Dragonboat only signals changes; the new membership must be read
// through the leader.
type roster struct {
	*env
	offerer   *offerer
	machine   Machine
	durable   *disk.DurableIndex
	transport *transport.Transport
	book      *addressbook.Book
	guard     *rollbackGuard
	history   *peerHistory

	newest  atomic.Pointer[membership] // nil until it has been read for the first time
	lag     atomic.Int64               // duration of the latest query
	changed chan struct{}              // capacity 1: signaled when the membership must be reread
	ended   chan error                 // capacity 1: why this replica must stop

	hasObserver atomic.Bool // cached, because Config.Observes waits for Apply
}

// noteChange asks run to reread the membership. It does not block.
func (r *roster) noteChange() {
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// note caches m, unless a newer membership is already cached.
func (r *roster) note(m *membership) {
	for old := r.newest.Load(); old == nil || old.change <= m.change; old = r.newest.Load() {
		if r.newest.CompareAndSwap(old, m) {
			return
		}
	}
}

// noteEnd asks awaitEnd to stop the replica with the given error. It does not block, and only the
// first error is reported.
func (r *roster) noteEnd(why error) {
	select {
	case r.ended <- why:
	default:
	}
}

// awaitEnd stops the replica when noteEnd is called. It has its own goroutine because run can wait
// for peers for many seconds, during which a replica with rolled-back data could vote.
func (r *roster) awaitEnd() {
	select {
	case why := <-r.ended:
		r.cfg.Fatal(why)
	case <-r.closing:
	}
}

// run refreshes the roster and, on the leader, promotes new members.
//
// It also exits the process if this replica is removed. The removal entry may never reach a removed
// member, so after a period without a leader it queries the peers.
func (r *roster) run() {
	saveHistory, stop := duty.Background(func() { r.history.save(false) })
	defer stop()
	ticker := time.NewTicker(rosterTicks * r.cfg.Tick)
	defer ticker.Stop()
	stale, led := true, time.Now() // led is when a leader was last known
	for {
		select {
		case <-r.closing:
			return
		case <-r.changed:
			stale = true
		case <-ticker.C:
			if err := r.guard.checkOwnStart(); err != nil {
				r.noteEnd(err)
				return
			}
			saveHistory()
		}
		r.listenForLeader()
		leader := r.leadership.view().leader
		if leader != 0 && stale {
			if m, err := r.query(r.ctx); err == nil {
				r.note(m)
				r.updateBook(m)
				stale = false
			}
		}
		r.hasObserver.Store(len(r.observers()) > 0)
		if leader == r.cfg.ReplicaID && !stale {
			r.promote(r.newest.Load())
		}
		limit := removalCheckTicks * r.cfg.Tick
		// If this replica has been out of touch with the leader for too long, ask the peers whether
		// it was removed. Hearing from the leader is not enough: a removed replica can still do so,
		// but its membership queries time out, so stale stays true.
		if leader == r.cfg.ReplicaID || leader != 0 && !stale && r.transport.Silence() < limit {
			led = time.Now()
		} else if time.Since(led) > limit {
			if err := r.checkStillMember(); err != nil {
				r.noteEnd(err)
				return
			}
			led = time.Now()
		}
	}
}

// listenForLeader detects leader loss on a non-voter. Raft does so only on voters.
func (r *roster) listenForLeader() {
	if !r.joins { // initial members are always voters
		return
	}
	_, votes := r.raft.voters()[r.cfg.ReplicaID]
	r.leadership.listen(func(leader uint64) bool {
		return !votes && time.Since(r.transport.LastHeard(leader)) > r.pacer.ticks(leaderSilenceTicks)
	})
}

// errChangeNotSynced keeps a membership from being reported while a crash could still undo it.
var errChangeNotSynced = errors.New("the latest membership change is not synced yet")

// query reads the membership through the leader, in one attempt.
func (r *roster) query(ctx context.Context) (m *membership, err error) {
	v, began := r.leadership.view(), time.Now()
	err = r.withHostFor(ctx, r.queryTimeout(), func(ctx context.Context, host *dragonboat.NodeHost) error {
		// Callers go on to read the state machine, which must include any entries that followers
		// have committed early.
		if err := r.offerer.settle(ctx); err != nil {
			return err
		}
		now, err := host.SyncGetShardMembership(ctx, shardID)
		if err == nil {
			m = newMembership(now)
		}
		return err
	})
	if v != r.leadership.view() {
		r.lag.Store(0)
	} else if ctx.Err() == nil {
		r.lag.Store(int64(min(time.Since(began), queryLagMax)))
	}
	if err == nil && m.change > r.durable.CommitLimit() {
		return nil, errChangeNotSynced
	}
	return m, err
}

// queryTimeout returns the timeout for a request that completes only when this replica has caught
// up with the leader. It grows with the duration of the last query, so retries eventually allow for
// the replica's lag.
func (r *roster) queryTimeout() time.Duration {
	return r.pacer.commitTimeout(0, 0) + 3*time.Duration(r.lag.Load())/2
}

// refresh rereads the membership, so that [Log.Status] shows a change that this replica has just
// made. If the read fails, run retries it later.
func (r *roster) refresh(ctx context.Context) {
	if m, err := r.query(ctx); err == nil {
		r.note(m)
	}
}

// promote promotes one learner that has completed its first start and a read barrier. The machine
// must have recorded its boot, so that peers can detect if the voter later loses its data.
func (r *roster) promote(m *membership) {
	for _, id := range slices.Sorted(maps.Keys(m.learners)) {
		addr := m.learners[id]
		if r.cfg.Observes(id) || r.machine.NewestBoot(id) == 0 || !r.transport.Reachable(addr) {
			continue
		}
		answer, err := r.transport.AskMember(r.ctx, addr)
		if err != nil || !answer.Runs(id, r.cfg.Cluster) || !answer.Final {
			continue
		}
		err = r.withHost(r.ctx, func(ctx context.Context, host *dragonboat.NodeHost) error {
			return host.SyncRequestAddReplica(ctx, shardID, id, addr, m.change)
		})
		if err != nil {
			r.noteChange() // the change may have happened despite the error
			r.cfg.Log.Debug().Err(err).Uint64("member", id).Msg("failed to promote the new member; retrying")
			return
		}
		r.cfg.Log.Info().Uint64("member", id).Str("addr", addr).Msg("the new member has caught up and is now a voter")
		return
	}
}

// checkStillMember queries all current and former peers. It returns an error if this replica was
// removed, runs at a former address or does not support the cluster's feature level.
func (r *roster) checkStillMember() error {
	ask := r.transport.KnownReplicas()
	// After a restart, a replica with an empty log knows its peers only from the address book.
	for id, server := range r.book.Entries() {
		ask[id] = server.Name
	}
	maps.Copy(ask, r.raft.voters())
	if m := r.newest.Load(); m != nil {
		maps.Copy(ask, m.voters)
	}
	self, _ := r.book.Entry(r.cfg.ReplicaID)
	var why error
	askRunning(r.ctx, r.transport, r.cfg.question(), r.book.Addrs(ask), func(id uint64, answer peerquery.Answer) {
		switch {
		case answer.Role == peerquery.RoleRemoved:
			why = r.removedBy(answer)
		case why != nil:
		case answer.Info.Level > r.cfg.newestLevel():
			why = levelRefusal(r.cfg.newestLevel(), id, answer.Info)
		case answer.Info.Servers[r.cfg.ReplicaID].Moves > self.Moves:
			why = movedRefusal(r.cfg.ReplicaID, self.Addr, answer.Info.Servers[r.cfg.ReplicaID].Addr)
		}
	})
	return why
}

func (r *roster) role(replica uint64) peerquery.Role {
	if _, ok := r.raft.voters()[replica]; ok {
		return peerquery.RoleVoter
	}
	m := r.newest.Load()
	if m == nil {
		return peerquery.RoleUnknown
	}
	if _, ok := m.removed[replica]; ok {
		return peerquery.RoleRemoved
	}
	if _, ok := m.learners[replica]; ok {
		return peerquery.RoleLearner
	}
	if _, ok := m.voters[replica]; ok {
		// Raft no longer lists the replica as a voter but the cached membership does, so it has
		// just been removed.
		return peerquery.RoleUnknown
	}
	return peerquery.RoleNotMember
}

// learners returns the non-voters, including observers. After a start without a leader, only the
// observers and this replica are known.
func (r *roster) learners() map[uint64]string {
	if m := r.newest.Load(); m != nil {
		return maps.Clone(m.learners)
	}
	learners, voters := map[uint64]string{}, r.raft.voters()
	for id, server := range r.book.Entries() {
		if _, votes := voters[id]; !votes && r.cfg.Observes(id) {
			learners[id] = server.Name
		}
	}
	if self := r.cfg.ReplicaID; r.joins && voters[self] == "" {
		learners[self] = r.cfg.RaftAddr
	}
	return learners
}

func (r *roster) observers() map[uint64]string {
	observers := r.learners()
	maps.DeleteFunc(observers, func(id uint64, _ string) bool { return !r.cfg.Observes(id) })
	return observers
}

func (r *roster) usedIDs() []uint64 {
	m := r.newest.Load()
	if m == nil {
		return nil
	}
	ids := slices.Collect(maps.Keys(m.removed))
	ids = slices.AppendSeq(slices.AppendSeq(ids, maps.Keys(m.voters)), maps.Keys(m.learners))
	slices.Sort(ids)
	return ids
}

// read is like query, but retries.
func (r *roster) read(ctx context.Context) (*membership, error) {
	for {
		m, err := r.query(ctx)
		switch {
		case err == nil:
			return m, nil
		case r.isClosing():
			return nil, ErrClosed
		case ctx.Err() != nil:
			return nil, fmt.Errorf("no majority of the servers could be reached, so the membership cannot be read or changed: %w", ctx.Err())
		}
		r.pause(ctx)
	}
}

func (r *roster) updateBook(m *membership) {
	err := r.book.Change(func(entries map[uint64]addressbook.Entry) {
		for _, members := range []map[uint64]string{m.voters, m.learners} {
			for id, name := range members {
				if entries[id].Name != name {
					entries[id] = addressbook.Entry{Name: name, Addr: name}
				}
			}
		}
		maps.DeleteFunc(entries, func(id uint64, _ addressbook.Entry) bool { _, removed := m.removed[id]; return removed })
	})
	if err != nil {
		r.cfg.Log.Warn().Err(err).Msg("failed to save member addresses")
	}
}
