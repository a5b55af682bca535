package server

import (
	"cmp"
	"fmt"
	"math"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/ports/native"
	"github.com/coxswain-io/coxswain/internal/ports/native/wrongport"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/sasl"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// zookeeperConn implements the ZooKeeper protocol (package zookeeper). ZooKeeper clients number
// neither their writes nor their attach attempts, so the server does.
type zookeeperConn struct {
	*conn
	port   *zookeeperPort
	client zookeeper.Client
	view   zookeeper.View // guarded by conn.mu
	cursor *eventCursor   // guarded by conn.mu; nil until there is a persistent watch

	// Guarded by conn.mu; see [zookeeperConn.loseWatches].
	watchesLost bool
	restoreFrom znode.Zxid

	// Owned by the reader after the handshake.
	lastZxid    znode.Zxid      // from the connect request
	proven      access.Identity // the verified identity, including logins not yet applied
	exchange    *sasl.Exchange  // nil unless a SASL login is in progress
	saslName    string          // the SASL identity, for the audit log
	rejected    bool            // a final error is queued
	knowsConfig bool            // the client has read or watched /zookeeper/config

	received, sent atomic.Uint64 // frame counts
}

func (*zookeeperConn) traits() traits { return traits{authAfterAttach: true} }
func (c *zookeeperConn) closed()      { c.port.remove(c) }

func (c *zookeeperConn) opened() {
	c.view.Share = c.shareValue
	c.port.add(c)
}

func (c *zookeeperConn) readHello(body []byte, err error) bool {
	if err != nil && len(c.frames.Buffered()) == 0 {
		return false // a TCP health check
	}
	if mismatch := c.mismatch(err); mismatch != "" {
		c.disconnect(wire.CodeVersionMismatch, mismatch)
		return false
	}
	if err != nil {
		c.serveWord()
	} else {
		c.readingInput = true
		c.hello, err = c.client.Connect(body)
		c.readingInput = false
	}
	if err != nil {
		c.disconnect(wire.CodeMarshalling, "not a ZooKeeper connect request: "+err.Error())
		return false
	}
	c.lingers.Store(true)
	c.lastZxid, c.hello.LastZxid = c.hello.LastZxid, 0 // checked in appendWelcome
	if !c.checkMigration() || !c.checkImported() {
		return false
	}
	if !c.replica.relogins.Admit(c.hello.SessionID) {
		c.disconnect(wire.CodeAuthFailed, lostLoginDetail)
		return false
	}
	c.hello.Name = "client of ZooKeeper at " + c.socket.RemoteAddr().String()
	z := &c.config.ZooKeeper
	c.hello.TimeoutMS = min(max(c.hello.TimeoutMS, z.SessionTimeoutMin.Milliseconds()), z.SessionTimeoutMax.Milliseconds())
	if c.client.AcceptsReadOnly() && c.readOnlyMode() {
		c.hello.Version = wire.StaleVersion
	} else if c.hello.SessionID != 0 {
		c.assignAttempt()
	}
	return true
}

// mismatch returns why this port cannot talk to the client, or "". err is from the first read.
func (c *zookeeperConn) mismatch(err error) string {
	switch {
	case c.plaintextRefused():
		return "the client uses plaintext, but this port requires TLS"
	case err != nil && wrongport.FromHeader(c.frames.Buffered()) == &wrongport.TLS:
		return "the client uses TLS, but this port has none; set --zookeeper-tls-cert or --tls-cert"
	}
	return ""
}

// appendWelcome appends the connect response. It closes the connection instead if a client resumes
// a session but has seen a later zxid than this server: either the session belongs to another
// cluster, or data was lost. A client that opens a new session is accepted whatever zxid it has
// seen, so that clients can migrate from ZooKeeper.
func (c *zookeeperConn) appendWelcome(out []byte, w *wire.Welcome) []byte {
	if c.hello.SessionID != 0 && c.lastZxid > w.Zxid {
		c.logRejection(wire.CodeZxidAhead, fmt.Sprintf("the client has seen zxid %v, but this server is at %v", c.lastZxid, w.Zxid))
		c.closeLocked()
		return out
	}
	if c.stale {
		// A read-only connection has no session, but clients treat a zero or changed session ID as
		// an expired session. Return the client's own ID or a placeholder. The ID grants no access
		// on this connection.
		w.SessionID, c.view.Seen = cmp.Or(c.hello.SessionID, math.MaxInt64), w.Zxid
	} else if c.hello.SessionID != 0 {
		c.view.Seen = c.port.cursors.resume(c.id, c.replacedAttempt, w.Zxid)
	}
	c.proven = c.principal.Who()
	c.logIdentity()
	return c.client.AppendConnected(out, w)
}

// appendGoodbye tells a client during the handshake that its session has expired. The ZooKeeper
// protocol cannot express any other reason for closing, so other reasons are at most logged.
func (c *zookeeperConn) appendGoodbye(out []byte, code wire.Code, detail string) []byte {
	if c.established && code != wire.CodeTooMany { // a namespace's session limit applies at login
		return out
	}
	c.logRejection(code, detail)
	if code != wire.CodeSessionExpired {
		return out
	}
	return c.client.AppendConnected(out, &wire.Welcome{Code: code})
}

// tooLarge closes the connection, as ZooKeeper clients expect.
func (c *zookeeperConn) tooLarge(f *wire.FrameTooLarge) bool {
	c.disconnect(wire.CodeTooLarge, f.Error())
	return false
}

func (c *zookeeperConn) serve(body []byte) bool {
	c.received.Add(1)
	req := c.request
	c.readingInput = true
	a := c.client.Take(body, req)
	c.readingInput = false
	p := pending{xid: req.Xid, form: responseForm{a.Form}}
	switch {
	case c.rejected:
		return true
	case c.stale && (req.Kind == wire.CloseSession || !c.readOnlyMode()):
		return false // once the quorum is back, the client reconnects and gets a real session
	case a.Do == zookeeper.End, a.Form.IsLogin():
	case c.lacksRequiredLogin():
		return c.rejectAndClose(a, zookeeper.CodeLoginRequired, "the client did not authenticate as --zookeeper-require-auth demands")
	case c.stale && (a.Do == zookeeper.Propose || req.Kind == wire.Sync):
		return c.handleRejected(p, zookeeper.CodeReadOnly, "")
	}
	c.refreshConfig(req)
	return c.dispatch(a, p, len(body))
}

func (c *zookeeperConn) dispatch(a zookeeper.Action, p pending, bytes int) bool {
	switch req := c.request; a.Do {
	case zookeeper.Ping:
		return c.handlePing(req.Xid)
	case zookeeper.Ask:
		if req.Kind == wire.AddWatches {
			req.Level, req.AtLeast = wire.AtLeast, max(req.Since, req.Newest())
		}
		return c.handleRead(req, p.form, bytes)
	case zookeeper.Propose:
		if code, detail := c.vetoWrite(c.proven, req); code != wire.CodeOK {
			c.client.GiveBack()
			return c.handleRejected(p, code, detail)
		}
		if full := c.shed(req, bytes); full != "" {
			c.client.GiveBack()
			return c.handleRejected(p, wire.CodeThrottled, full)
		}
		if !c.writeFitsObserver(req, bytes) {
			c.client.GiveBack()
			return c.handleRejected(p, wire.CodeNoSpace, observerFullDetail)
		}
		return c.handleWrite(p, a.Write, state.Fingerprint{})
	case zookeeper.Authenticate:
		return c.addAuth(a)
	case zookeeper.SASL:
		return c.continueSASL(a)
	case zookeeper.Refuse:
		if a.Form.IsLogin() {
			return c.rejectLogin(a, "unsupported addauth scheme")
		}
		return c.handleRejected(p, a.Code, "")
	}
	c.disconnect(wire.CodeMarshalling, "")
	return false
}

// finish counts the frame that was appended at out[mark:], if any, and closes the connection after
// it if next says so. It returns out.
func (c *zookeeperConn) finish(out []byte, mark int, next zookeeper.Next) []byte {
	if len(out) > mark {
		c.sent.Add(1)
	}
	if next == zookeeper.Close {
		c.closeLocked()
	}
	return out
}

func (c *zookeeperConn) appendPong(out []byte, xid wire.Xid, delivered znode.Zxid) []byte {
	return c.finish(c.client.Pong(out, xid, c.replyZxid(delivered)), len(out), zookeeper.Go)
}

func (c *zookeeperConn) appendRejection(out []byte, xid wire.Xid, r *rejection, form responseForm, delivered znode.Zxid) []byte {
	extended, next := c.client.Refused(out, xid, form.zookeeper, r.code, c.replyZxid(delivered))
	return c.finish(extended, len(out), next)
}

func (c *zookeeperConn) appendWriteResult(out []byte, p *pending, e *state.Effect) []byte {
	if p.identity != nil && e.Code == wire.CodeOK {
		c.principal.SetIdentity(p.identity)
	}
	if c.watchesLost {
		backdated := *e
		backdated.Zxid = c.restoreFrom
		e = &backdated
	}
	extended, next := c.client.Wrote(out, p.xid, p.form.zookeeper, e)
	return c.finish(extended, len(out), next)
}

func (c *zookeeperConn) appendReadResult(out []byte, req *wire.Request, form responseForm) (_ []byte, code wire.Code, complete bool) {
	st, v, mark := c.replica.locked(), &c.view, len(out)
	if req.AtLeast > st.Zxid() || c.stale && st.emptied { // the client is ahead of this state
		c.closeLocked()
		return out, wire.CodeOK, true
	}
	// Only a lost connection makes ZooKeeper clients try another server.
	if !c.watchesLost && c.supersededRead(req) != nil {
		since := c.lastZxid
		if isSetWatches(req) {
			since = req.Since
		}
		c.loseWatches(since)
	}
	if c.watchesLost && !form.zookeeper.IsLogin() {
		out = c.appendUnserved(out, req)
		return out, zookeeper.FailureIn(out[mark:]), true
	}
	v.State, v.Session, v.Caller, v.Identity, v.Room = st.State, c.id, c.access(), c.principal.Who(), c.eventWindow()
	out, next := c.client.Answer(out, v, req, form.zookeeper)
	switch {
	case next == zookeeper.Close && isSetWatches(req):
		c.loseWatches(req.Since)
		// The response follows the events that the restored watches had missed.
		out = c.appendUnserved(out, req)
	// The kazoo library restores its watches by repeating reads. If such a read failed with a limit
	// error, kazoo's watcher would log the error and stop for good. Make the client reconnect
	// instead.
	case c.unrestored != nil && c.restoresByReading:
		c.loseWatches(c.lastZxid)
		out = c.appendUnserved(out[:mark], req)
	default:
		out = c.finish(out, mark, next)
	}
	c.advanceCursor()
	v.State = nil // an idle connection must not retain a replaced state
	code = zookeeper.FailureIn(out[mark:])
	if path := req.Path; code == wire.CodeOK && req.Kind == wire.Children && req.Watch && !c.stale && c.replica.reaper.Watch(st.Tree().Get(path)) {
		c.proposer.Add(func(b *batch) { b.Commands.Watching(path) })
	}
	return out, code, next != zookeeper.More
}

// shareValue implements [zookeeper.View].Share.
func (c *zookeeperConn) shareValue(at int, value []byte) bool {
	large := len(value) >= native.SharedValueBytes
	if large {
		c.out.SpliceCurrent(at, value)
	}
	return large
}

func (c *zookeeperConn) appendEvent(out []byte, n watch.Notification) []byte {
	extended, next := c.client.Told(out, &n)
	c.advanceCursor()
	return c.finish(extended, len(out), next)
}
