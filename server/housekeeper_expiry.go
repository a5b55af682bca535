package server

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/server/internal/principal"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// expireSilent proposes the expiry of sessions that have timed out. If the lease is not being
// renewed, it sends all clients to other servers.
func (h *housekeeper) expireSilent(now session.Mono) {
	for _, c := range h.conns.allBound() {
		if c.mayHaveUnreadHeartbeats() { // assuming so only delays expiry, and only while the client reads
			id, attempt := c.session()
			h.lease.Hear(id, attempt, now)
		}
	}
	var expiries []session.Expiry
	var covered bool
	h.replica.read(func(st *store) { expiries, covered = h.lease.Tick(now, st.EphemeralCount) })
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
	} else if !covered && !h.lease.Overdue(now, h.leaseGrace()) {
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
		valid := func(who access.Identity) bool { return h.auth.valid(who, users) }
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
