package server

import (
	"time"

	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
)

// finishBatch encodes the periodic commands of a sealed batch.
func (h *housekeeper) finishBatch(b *batch) {
	if len(b.Waiters) > 0 {
		h.drainAfterStall()
	}
	b.Commands.SetCapacity(h.resources.capacity())
	h.replica.headroom.full.Store(h.resources.isFullObserver())
	if b.Periodic&proposer.Beat != 0 {
		b.Commands.Beat(h.lease.Beat(h.now()), h.resources.blocksWrites())
	}
	if leader, term, _ := h.raft.Leader(); leader == uint64(h.me) && b.Periodic&(proposer.Advance|proposer.Reap) != 0 {
		h.replica.read(func(st *store) {
			if st.AwaitsElected(term) && st.NeedsClock() {
				b.Commands.Elected(term)
			}
		})
	}
	if b.Periodic&proposer.Advance != 0 {
		// The command advances the cluster clock from a given value. If several servers propose to
		// advance it from the same value, only one of their commands takes effect.
		h.replica.read(func(st *store) {
			step, slack := h.replica.timekeeper.Step(st.Sessions(), h.now())
			if step <= 0 || !st.NeedsClock() {
				h.replica.timekeeper.Cancel()
				return
			}
			from := st.Sessions().Clock()
			b.Commands.Advance(from, from+step, slack, st.Mark())
		})
	}
	if b.Periodic&proposer.Reap != 0 {
		// Propose deleting expired TTL and container nodes. A node that changes before its deletion
		// is applied is not deleted.
		behind := false
		h.replica.read(func(st *store) { behind = h.replica.reaper.Round(st.State, h.now(), &b.Commands) })
		if behind {
			h.proposer.Schedule(proposer.Reap)
		}
	}
}

// stallDrain is how long a server that resumes after a stall keeps reading its sockets before it
// sends writes to the leader. Requests have waited in the socket buffers for an unknown time, and
// the client may have canceled them or disconnected since. Reading on lets the server find out.
const stallDrain = 100 * time.Millisecond

// drainAfterStall delays a sealed batch of writes until stallDrain has elapsed since the last
// stall. Writes that were read before the end of that period may be old, so hangUpGrace does not
// apply to them: they are withdrawn if their client has disconnected.
func (h *housekeeper) drainAfterStall() {
	now := h.now()
	resumedAt := h.lease.CheckStall(now)
	if resumedAt == h.drainedStall {
		return
	}
	h.drainedStall = resumedAt
	// wait is negative if the drain period has already passed.
	wait := stallDrain - time.Duration(now-resumedAt)*time.Millisecond
	h.graceFrom.Store(int64(measure.Now() + wait))
	time.Sleep(wait)
}
