package server

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/server/internal/principal"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

const cutOffDetail = "this server is cut off from the quorum: use another server"

// expireSilent proposes the expiry of sessions that have timed out. If the lease is not being
// renewed, it sends all clients to other servers.
func (h *housekeeper) expireSilent(now session.Mono) {
	h.creditUnreadHeartbeats(now)
	var expiries []session.Expiry
	var covered bool
	h.replica.read(func(st *store) { expiries, covered = h.lease.Tick(now, st.EphemeralCount) })
	for _, e := range expiries {
		// Stop serving the session before its expiry is proposed.
		h.disconnect(e.ID, e.Attempt, wire.CodeNoLease, "session timed out: no heartbeat")
	}
	if len(expiries) > 0 {
		h.proposer.Add(func(b *batch) {
			for _, e := range expiries {
				b.Commands.Expire(e.ID, e.Attempt)
			}
		})
	}
	h.disconnectIfUnavailable(now, covered)
}

// creditUnreadHeartbeats renews the sessions whose heartbeats may be waiting unread.
func (h *housekeeper) creditUnreadHeartbeats(now session.Mono) {
	for _, c := range h.conns.allBound() {
		// If no heartbeat is actually waiting, the renewal only delays the session's expiry. The
		// renewals stop if the client no longer reads its responses.
		if c.mayHaveUnreadHeartbeats() {
			id, attempt := c.session()
			h.lease.Hear(id, attempt, now)
		}
	}
}

// disconnect closes a session's connection, but only if the connection belongs to the given attach
// attempt. A session that has reattached since then keeps its new connection.
func (h *housekeeper) disconnect(id session.ID, attempt session.Attempt, code wire.Code, detail string) {
	c := h.conns.bound(id)
	if c == nil {
		return
	}
	if _, current := c.session(); current == attempt {
		c.disconnect(code, detail)
	}
}

// disconnectIfUnavailable sends all clients to other servers if the disk has stalled, or if the
// lease and its grace period have ended. covered is the result of [lease.Lease.Tick].
func (h *housekeeper) disconnectIfUnavailable(now session.Mono, covered bool) {
	if h.raft.DiskStalled() {
		for _, c := range h.conns.allBound() {
			c.disconnect(wire.CodeNoLease, diskStalledDetail)
		}
	} else if !covered && !h.lease.Overdue(now, h.leaseGrace()) {
		for _, c := range h.conns.allBound() {
			h.leaseLapsed()
			c.disconnect(wire.CodeNoLease, cutOffDetail)
		}
	}
}

// expireLoggedOut disconnects and then expires this server's sessions that have lost their
// credentials.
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
		h.disconnect(l.ID, l.Attempt, wire.CodeAuthFailed, lostLoginDetail)
		if l.Expired {
			h.proposer.Add(func(b *batch) { b.Commands.Expire(l.ID, l.Attempt) })
		}
	}
}
