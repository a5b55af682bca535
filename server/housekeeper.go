package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/duty"
	"github.com/coxswain-io/coxswain/server/internal/principal"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	periodicEvery   = 100 * time.Millisecond // lease renewal and session expiry
	standstillEvery = 500 * time.Millisecond // decisions to pause the cluster clock
	diskEvery       = time.Second            // free disk space measurements
)

// housekeeper runs the server's timers. All its changes go through the log, so it is harmless if
// two servers both act as the leader.
type housekeeper struct {
	*backend
	leaseLapsed func()
	graceFrom   *atomic.Int64 // see drainAfterStall

	drainedStall session.Mono // owned by finishBatch
}

func (h *housekeeper) run(ctx context.Context) {
	var aged, measured, checked, probed, ticked session.Mono
	var still standstill
	var grace freezeGrace
	paused := false // see standstill
	measureDisk, stop := duty.Background(h.resources.measureDisk)
	defer stop()
	h.freshness.probe(h.now())
	repeat(ctx, h.config.Clock, periodicEvery, func(time.Time) {
		now := h.now()
		h.proposer.WakeBlocked()
		h.resources.measureMemory()
		if due(&measured, now, diskEvery) {
			measureDisk()
			h.resources.paceGC()
			h.replica.fitHistory()
		}
		if due(&aged, now, absentWatchesAge) {
			h.watches.ageAbsent()
		}
		if due(&probed, now, ageEvery) {
			h.freshness.probe(now)
		}
		if elapsed := now - checked; due(&checked, now, standstillEvery) {
			h.replica.read(func(st *store) { paused = still.check(st.reattached, st.Sessions().Detached(), elapsed) })
			paused = grace.check(h.replica.migration().Phase, elapsed) || paused
		}
		if paused {
			h.lease.refresh(now)
		}
		h.expireSilent(now)
		h.expireLoggedOut(now)
		var next proposer.Periodic
		if h.lease.beatDue(now, h.resources.blocksWrites()) {
			next |= proposer.Beat
		}
		leader := h.raft.IsLeader()
		h.replica.read(func(st *store) {
			if leader && !paused && h.replica.timekeeper.Due(now, st.Sessions().Overdue()) {
				next |= proposer.Advance
			}
			// An idle cluster applies clock steps. After a pause, Apply may run before this tick.
			steady := !paused && now-min(st.appliedAt, ticked) <= session.MaxStepMS
			if !leader || h.replica.standby() {
				h.replica.reaper.StepDown()
			} else if h.replica.reaper.Tick(st.State, h.now(), steady) {
				next |= proposer.Reap
			}
		})
		h.proposer.Schedule(next)
		ticked = now
	})
}

// due reports whether interval has elapsed since *last, and if so sets *last to now.
func due(last *session.Mono, now session.Mono, interval time.Duration) bool {
	if now-*last < session.Mono(interval.Milliseconds()) {
		return false
	}
	*last = now
	return true
}

// expireSilent proposes the expiry of sessions that have timed out. If the lease is not being
// renewed, it sends all clients to other servers.
func (h *housekeeper) expireSilent(now session.Mono) {
	for _, c := range h.conns.allBound() {
		if c.mayHaveUnreadHeartbeats() { // assuming so only delays expiry, and only while the client reads
			id, attempt := c.session()
			h.lease.hear(id, attempt, now)
		}
	}
	var expiries []session.Expiry
	var covered bool
	h.replica.read(func(st *store) { expiries, covered = h.lease.tick(now, st.EphemeralCount) })
	for _, e := range expiries {
		// Stop serving the session before its expiry is proposed.
		if c := h.conns.bound(e.ID); c != nil {
			if _, attempt := c.session(); attempt == e.Attempt {
				c.disconnect(wire.CodeNoLease, "session timed out: no heartbeat")
			}
		}
	}
	if len(expiries) > 0 {
		h.proposer.Add(func(b *batch) {
			for _, e := range expiries {
				b.Commands.Expire(e.ID, e.Attempt)
			}
		})
	}
	if h.raft.diskStalled() {
		for _, c := range h.conns.allBound() {
			c.disconnect(wire.CodeNoLease, diskStalledDetail)
		}
	} else if !covered && !h.lease.overdue(now, h.leaseGrace()) {
		for _, c := range h.conns.allBound() {
			h.leaseLapsed()
			c.disconnect(wire.CodeNoLease, "this server is cut off from the quorum: use another server")
		}
	}
}

// expireLoggedOut disconnects and then expires this server's sessions that have lost their credentials.
func (h *housekeeper) expireLoggedOut(now session.Mono) {
	var lapses []principal.Lapse
	h.replica.read(func(st *store) {
		users := st.users()
		valid := func(who access.Identity) bool { return h.logins.auth.valid(who, users) }
		if h.config.hasZooKeeperPort() {
			h.replica.relogins.Sweep(st.State, now, valid)
		}
		lapses = h.replica.relogins.Check(st.State, h.me, h.replica.boot, now, valid)
	})
	for _, l := range lapses {
		if c := h.conns.bound(l.ID); c != nil {
			if _, attempt := c.session(); attempt == l.Attempt {
				c.disconnect(wire.CodeAuthFailed, lostLoginDetail)
			}
		}
		if l.Expired {
			h.proposer.Add(func(b *batch) { b.Commands.Expire(l.ID, l.Attempt) })
		}
	}
}

// finishBatch encodes the periodic commands of a sealed batch.
func (h *housekeeper) finishBatch(b *batch) {
	if len(b.Waiters) > 0 {
		h.drainAfterStall()
	}
	b.Commands.SetCapacity(h.resources.capacity())
	h.replica.headroom.full.Store(h.resources.isFullObserver())
	if b.Periodic&proposer.Beat != 0 {
		b.Commands.Beat(h.lease.beat(h.now()), h.resources.blocksWrites())
	}
	if leader, term, _ := h.raft.Leader(); leader == uint64(h.me) && b.Periodic&(proposer.Advance|proposer.Reap) != 0 {
		h.replica.read(func(st *store) {
			if st.AwaitsElected(term) && st.NeedsClock() {
				b.Commands.Elected(term)
			}
		})
	}
	if b.Periodic&proposer.Advance != 0 {
		// If several servers propose a step from the same value, only one takes effect.
		h.replica.read(func(st *store) {
			step, slack := h.replica.timekeeper.Step(st.Sessions(), h.now())
			if step <= 0 || !st.NeedsClock() {
				h.replica.timekeeper.Cancel()
				return
			}
			from := st.Sessions().Clock()
			b.Commands.AdvanceWithSlack(from, from+step, slack, st.Mark())
		})
	}
	if b.Periodic&proposer.Reap != 0 {
		// A node that changes before the command is applied survives.
		behind := false
		h.replica.read(func(st *store) { behind = h.replica.reaper.Round(st.State, h.now(), &b.Commands) })
		if behind {
			h.proposer.Schedule(proposer.Reap)
		}
	}
}
