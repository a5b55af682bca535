package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/duty"
	"github.com/coxswain-io/coxswain/server/internal/clockpause"
	"github.com/coxswain-io/coxswain/server/internal/lease"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/session"
)

const (
	// periodicEvery is the interval of lease renewal and session expiry. At [session.ExpirePerTick]
	// sessions per tick, each server expires up to 10,000 of its own sessions per second. Another
	// 10,000 sessions of failed servers can expire per second.
	periodicEvery = 100 * time.Millisecond

	standstillEvery = 500 * time.Millisecond // how often to decide on pausing the cluster clock
	diskEvery       = time.Second            // how often to measure free disk space
)

// housekeeper runs the server's timers. All its changes go through the log, so it is harmless if
// two servers both act as the leader.
type housekeeper struct {
	*env
	raft      *raftLog
	replica   *replica
	watches   *watchTable
	proposer  *proposer.Proposer[waiter]
	lease     *lease.Lease
	freshness *freshness
	conns     *connections
	auth      *authenticator
	resources *resources

	leaseGrace  func() time.Duration // see [backend.leaseGrace]
	leaseLapsed func()
	graceFrom   *atomic.Int64 // see drainAfterStall

	drainedStall session.Mono // owned by finishBatch
}

func (h *housekeeper) run(ctx context.Context) {
	var aged, measured, checked, probed, ticked session.Mono
	var still clockpause.Standstill
	var grace clockpause.FreezeGrace
	paused := false // see clockpause.Standstill
	measureDisk, stop := duty.Background(h.resources.measureDisk)
	defer stop()
	h.freshness.probe(h.now())
	repeat(ctx, h.config.Clock, periodicEvery, func(time.Time) {
		now := h.now()
		h.proposer.WakeBlocked()
		h.resources.measureMemory()
		if due(measured, now, diskEvery) {
			measured = now
			measureDisk()
			h.resources.paceGC()
			h.replica.fitHistory()
		}
		if due(aged, now, absentWatchesAge) {
			aged = now
			h.watches.ageAbsent()
		}
		if due(probed, now, ageEvery) {
			probed = now
			h.freshness.probe(now)
		}
		if elapsed := now - checked; due(checked, now, standstillEvery) {
			checked = now
			h.replica.read(func(st *store) { paused = still.Check(st.reattached, st.Sessions().Detached(), elapsed) })
			paused = grace.Check(h.replica.migration().Phase, elapsed) || paused
		}
		if paused {
			h.lease.Refresh(now)
		}
		h.expireSilent(now)
		h.expireLoggedOut(now)
		var next proposer.Periodic
		if h.lease.BeatDue(now, h.resources.blocksWrites()) {
			next |= proposer.Beat
		}
		leader := h.raft.IsLeader() && h.replica.serves()
		var freeBytes int64 // only the leader's reaper needs it
		if leader {
			freeBytes = h.resources.freeBytes()
		}
		h.replica.read(func(st *store) {
			if leader && !paused {
				advance := h.replica.timekeeper.Due(now, st.Sessions().Overdue())
				if advance {
					next |= proposer.Advance
				}
			}
			// Even an idle cluster applies entries that advance the cluster clock, so a long gap
			// since the last Apply indicates a stall. Check the gap since the last tick too: when a
			// paused process resumes, Apply may run before this tick and hide the first gap.
			steady := !paused && now-min(st.appliedAt, ticked) <= session.MaxStepMS
			if !leader || h.replica.standby() {
				h.replica.reaper.StepDown()
				return
			}
			reap := h.replica.reaper.Tick(st.State, h.now(), steady, freeBytes)
			if reap {
				next |= proposer.Reap
			}
		})
		h.proposer.Schedule(next)
		ticked = now
	})
}

// due reports whether interval has elapsed since last.
func due(last, now session.Mono, interval time.Duration) bool {
	return now-last >= session.Mono(interval.Milliseconds())
}
