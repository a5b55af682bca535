package server

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/ports/native/clientport"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// attachTriesMax limits the attach attempts that the server makes for one connection.
	attachTriesMax = 5

	// healthTimeout bounds the wait for the health reports of all members.
	healthTimeout = 3 * time.Second

	loginNowRequiredDetail = "the cluster now requires a login; reconnect"
)

// handshake reads the Hello and opens or attaches the session through the log. It returns false if
// the connection is closing.
func (c *conn) handshake() bool {
	c.readingInput = true
	body, err := c.frames.Next()
	c.readingInput = false
	c.helloAt = c.now()
	if !c.conns.helloArrived(c) {
		c.disconnect(wire.CodeBusy, evictedDetail)
		return false
	}
	if failed, ok := errors.AsType[*clientport.HandshakeError](err); ok {
		c.goodbye(wire.CodeVersionMismatch, failed.Error())
		return false
	}
	if err != nil && !c.checkExcess() { // report the connection limit even if no Hello was read
		return false
	}
	if !c.protocol.readHello(body, err) || !c.checkExcess() {
		return false
	}
	if c.plaintextRefused() {
		c.disconnect(wire.CodeVersionMismatch, "this server requires TLS: use --ca FILE with cox, or Config.TLS in the Go client")
		return false
	}
	if c.hello.Version == wire.StaleVersion {
		return c.welcomeStale()
	}
	if c.hello.Version != wire.ProtocolVersion {
		c.disconnect(wire.CodeVersionMismatch, fmt.Sprintf("protocol mismatch: the server uses version %d and the client version %d", wire.ProtocolVersion, c.hello.Version))
		return false
	}
	if c.hello.LastZxid > c.replica.zxid() && !c.catchUp() {
		return false
	}
	if c.hello.Health {
		if c.identify(forHealth) {
			c.reportHealth()
		}
		return false
	}
	if !c.checkSessionAllowed() || !c.identify(forSession) {
		return false
	}
	if c.hello.SessionID == 0 && c.hello.Capabilities&wire.CanOmitSession != 0 {
		return c.welcomeReader()
	}
	if !c.checkUserLimits(c.principal.Who().User, c.hello.SessionID == 0, c.priority()) {
		return false
	}
	if c.hello.SessionID == 0 && !c.checkSessionMemory() {
		return false
	}
	if c.hello.SessionID != 0 && c.hello.Attempt == 0 {
		c.assignAttempt()
	}
	if !c.attacher.propose(c) || !c.freshness.awaitLog(c.welcomed) {
		c.disconnect(wire.CodeNoQuorum, c.freshness.noQuorum())
		return false
	}
	if c.done.Load() {
		return false
	}
	c.beginAudit(c.principal.Who())
	_ = c.socket.SetReadDeadline(time.Time{}) // the session timeout takes over
	c.frames.SetLimit(wire.FrameMax)
	return !c.done.Load() // we may have cleared a deadline set by a concurrent close
}

// checkExcess decides whether to keep a connection that was provisionally accepted over a
// connection limit. If the limit still applies, it closes c and returns false.
func (c *conn) checkExcess() bool {
	returning := c.returningSession()
	c.returningHolder = returning != 0 && c.mayHoldLock(returning)
	r := c.conns.checkExcess(c, returning)
	if r != nil {
		c.disconnect(r.code, r.detail)
	}
	return r == nil
}

// returningSession returns the session that the Hello resumes, if it was last attached to this
// server.
func (c *conn) returningSession() (id session.ID) {
	if c.hello.SessionID == 0 || c.hello.Version == wire.StaleVersion || c.hello.Health {
		return 0
	}
	c.replica.read(func(st *store) {
		if info, live := st.Sessions().Get(c.hello.SessionID); live && info.Server == c.me {
			id = info.ID
		}
	})
	return id
}

// mayHoldLock reports whether a session owns an ephemeral node.
func (c *conn) mayHoldLock(id session.ID) (may bool) {
	c.replica.read(func(st *store) { may = st.Tree().EphemeralCount(uint64(id)) > 0 })
	return may
}

// assignAttempt numbers the attach attempt on behalf of the client.
func (c *conn) assignAttempt() {
	c.serverAssignsAttempt = true
	c.replica.read(func(st *store) { c.hello.Attempt = c.attacher.nextAttempt(st, c.hello.SessionID) })
}

// welcomeReader completes the handshake of a client that has set [wire.CanOmitSession]. A read
// barrier takes the place of the session's commit: it brings the state up to date for local reads,
// and sends the client elsewhere if this server has no quorum.
func (c *conn) welcomeReader() bool {
	user := c.principal.Who().User
	if !c.checkUserLimits(user, false, c.priority()) {
		return false
	}
	if user == "" && !c.catchUp() { // a user's login has passed a barrier already
		return false
	}
	var locked bool
	c.replica.read(func(*store) { locked = c.lacksLogin() })
	if locked {
		c.disconnect(wire.CodeBusy, loginNowRequiredDetail)
		return false
	}
	return c.welcomeSessionless(wire.CanOmitSession | wire.CanReplayOneShots)
}

// welcomeStale completes the handshake of a stale reader, which needs no quorum.
func (c *conn) welcomeStale() bool {
	if !c.checkSessionAllowed() || !c.identify(forStaleReads) || !c.checkUserLimits(c.principal.Who().User, false, c.priority()) {
		return false
	}
	if c.replica.zxid() == 0 && c.freshness.ageMS() == wire.AgeUnknown {
		c.disconnect(wire.CodeNoQuorum, "this server has no data yet; try another server")
		return false
	}
	return c.welcomeSessionless(0)
}

func (c *conn) welcomeSessionless(capabilities wire.Capabilities) bool {
	c.beginAudit(c.principal.Who())
	c.frames.SetLimit(wire.FrameMax)
	c.hello.TimeoutMS = min(max(c.hello.TimeoutMS, session.MinTimeoutMS), session.MaxTimeoutMS)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out.Closed() {
		return false
	}
	c.sessionless, c.stale, c.established = true, c.hello.Version == wire.StaleVersion, true
	c.welcome(&wire.Welcome{
		Code: wire.CodeOK, Version: c.hello.Version, Server: c.me, TimeoutMS: c.hello.TimeoutMS, Zxid: c.replica.zxid(),
		Capabilities: capabilities, Limits: wire.DefaultLimits(), Cluster: c.replica.clusterID(),
	})
	return true
}

// catchUp waits for a read barrier and reports whether the state includes the client's last zxid.
// If it does not, catchUp closes c. Nothing has been proposed yet, so the session stays attached to
// its previous server.
func (c *conn) catchUp() bool {
	if !c.freshness.awaitCurrent() {
		c.disconnect(wire.CodeNoQuorum, c.freshness.noQuorum())
		return false
	}
	if seen := c.replica.zxid(); c.hello.LastZxid > seen {
		c.disconnect(wire.CodeZxidAhead, fmt.Sprintf(
			"this cluster is at zxid %v, but the client has seen %v: this is another cluster, or it has lost data", seen, c.hello.LastZxid))
		return false
	}
	return true
}

// finishHandshake responds to the Hello with the result of its proposal. It runs in Apply, so no
// event or response can precede the Welcome.
func (c *conn) finishHandshake(e *state.Effect) {
	c.mu.Lock()
	defer c.mu.Unlock()
	st, traits := c.replica.locked(), c.protocol.traits()
	if e.Code == wire.CodeOK {
		// This server must expire the session even if the client has disconnected.
		heard := c.helloAt
		if !traits.tracksExpiry || c.serverAssignsAttempt {
			// Start the session timeout now rather than at the Hello. This client does not compute
			// its own deadline, so time in which the server had no lease must not count against it.
			// Or it shares its session, which another server may have renewed while this attach was
			// in flight.
			heard = st.appliedAt
		}
		c.lease.Attached(e.Session, e.Attempt, e.TimeoutMS, heard)
	}
	if e.Code == wire.CodeLateAttempt && c.serverAssignsAttempt {
		retried := c.retryAttach()
		if retried {
			return
		}
	}
	defer close(c.welcomed)
	if c.out.Closed() {
		return
	}
	if e.Code != wire.CodeOK {
		c.goodbyeLocked(e.Code, cmp.Or(e.Detail, attachFailure(e)))
		return
	}
	if e.Previous == e.Attempt && !st.ActsAs(e.Session, c.principal.Who()) {
		// Apply treated the attach as a duplicate, and kept the previous connection's login.
		c.goodbyeLocked(wire.CodeLateAttempt, "another login has used this attempt number; use a higher one")
		return
	}
	if c.principal.Who().User == "" && st.Access().Required() && !traits.authAfterAttach && c.principal.Fixed == nil {
		c.goodbyeLocked(wire.CodeBusy, loginNowRequiredDetail)
		return
	}
	if r := c.conns.bind(c, e.Session); r != nil {
		c.goodbyeLocked(r.code, r.detail)
		return
	}
	c.id, c.attempt, c.replacedAttempt, c.established = e.Session, e.Attempt, e.Previous, true
	c.sawAllWrites = true
	var password wire.Password // sent only for a new session
	if c.hello.SessionID == 0 {
		password = c.hello.Password
		if c.policy.derivesPasswords {
			password = session.ZooKeeperPassword(e.Session)
		}
	}
	limits := wire.DefaultLimits()
	limits.Watches = int64(c.limits.Load().WatchesPerConnectionMax)
	c.welcome(&wire.Welcome{
		Code: wire.CodeOK, Version: wire.ProtocolVersion, Server: c.me, SessionID: e.Session, Password: password,
		Capabilities: c.hello.Capabilities&wire.CanReportHidden | wire.CanReplayOneShots,
		TimeoutMS:    e.TimeoutMS, Zxid: e.Zxid, LastSeq: e.Last, Limits: limits, Cluster: c.replica.clusterID(),
	})
}

// welcome sends the first frame. The caller holds c.mu.
func (c *conn) welcome(w *wire.Welcome) {
	c.timeoutMS.Store(w.TimeoutMS)
	c.out.Reply(w.Zxid, func(out []byte) []byte { return c.protocol.appendWelcome(out, w) })
}

// retryAttach proposes the attach again with a higher attempt, and reports whether it did. It gives
// up on a disconnected client, which may have reattached elsewhere. The caller holds the state lock
// and c.mu.
func (c *conn) retryAttach() bool {
	c.attachTries++
	if c.attachTries >= attachTriesMax || c.out.Closed() || c.send.hungUp() {
		return false
	}
	c.hello.Attempt = c.attacher.nextAttempt(c.replica.locked(), c.hello.SessionID)
	return c.attacher.propose(c)
}

func attachFailure(e *state.Effect) string {
	switch e.Code {
	case wire.CodeSessionExpired:
		return fmt.Sprintf("session %v has expired or was closed, or the password is wrong: open a new session", e.Session)
	case wire.CodeLateAttempt:
		return fmt.Sprintf("session %v was attached by a later attempt", e.Session)
	case wire.CodeTooMany:
		return fmt.Sprintf("cluster session limit (%d) reached", session.SessionsMax)
	case wire.CodeBusy:
		return standbyDetail
	case wire.CodeNoLease:
		return "the server lost its quorum while attaching the session: try again"
	}
	return ""
}

// checkSessionAllowed rejects a handshake while a ZooKeeper migration blocks clients. On the native
// port, it also rejects a guessable session password.
func (c *conn) checkSessionAllowed() bool {
	switch {
	case c.replica.standby():
		c.disconnect(wire.CodeBusy, standbyDetail)
	case hasDerivedPassword(&c.hello) && !c.policy.acceptsDerived:
		c.disconnect(wire.CodeSessionExpired, "a session with a ZooKeeper password can be resumed only on a ZooKeeper port")
	default:
		return true
	}
	return false
}

// hasDerivedPassword reports whether h resumes a session with a password that anyone can compute.
func hasDerivedPassword(h *wire.Hello) bool {
	return h.SessionID != 0 && h.Password == session.ZooKeeperPassword(h.SessionID)
}
