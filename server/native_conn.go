package server

import (
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/ports/native"
	"github.com/coxswain-io/coxswain/internal/ports/native/wrongport"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/server/internal/outbox"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// nativeConn implements the native protocol (package wire).
type nativeConn struct {
	*conn
	decoder   wire.Decoder     // owned by the reader
	responder native.Responder // guarded by conn.mu
}

func newNativeConn(c *conn) protocol {
	return &nativeConn{conn: c, responder: native.Responder{
		Watches: connWatches{c}, Tenants: c.tenants, Grow: outbox.GrowForPage, Share: c.out.Splice, ShareCurrent: c.out.SpliceCurrent,
	}}
}

func (*nativeConn) traits() traits {
	return traits{resendsWrites: true, pagedLists: true, tracksExpiry: true, redactsEvents: true}
}

func (*nativeConn) opened() {}
func (*nativeConn) closed() {}

func (c *nativeConn) readHello(body []byte, err error) bool {
	var tooLarge *wire.FrameTooLarge
	var malformed *wire.Malformed
	switch {
	case errors.As(err, &tooLarge):
		c.disconnect(wire.CodeMarshalling, fmt.Sprintf("the first frame must be a Hello of at most %d bytes", wire.HelloFrameMax))
		return false
	case errors.As(err, &malformed):
		if f := wrongport.FromHeader(c.frames.Buffered()); f != nil {
			c.redirect(f)
		}
		c.disconnect(wire.CodeMarshalling, "the first frame must be a Hello: "+err.Error())
		return false
	case err != nil:
		return false
	}
	c.readingInput = true
	c.hello, err = wire.DecodeHello(body)
	c.readingInput = false
	if err != nil {
		if f := wrongport.FromHello(body); f != nil {
			c.redirect(f)
		}
		c.disconnect(state.RefusalOf(err))
		return false
	}
	return true
}

func (c *nativeConn) serve(body []byte) bool {
	req := c.request
	req.ShareData = true // no copy is needed, because a write is proposed in its encoded form
	c.readingInput = true
	err := req.Decode(body, &c.decoder)
	c.trace = c.meter.traceOf(body)
	c.readingInput = false
	var malformed *wire.Malformed
	switch {
	case errors.As(err, &malformed):
		c.disconnect(wire.CodeMarshalling, "cannot decode the request: "+err.Error())
		return false
	case c.stale && (req.Seq != 0 || err == nil && (!req.Kind.Stale() || req.Watch || req.Kind.Read() && req.Level != wire.Session)):
		return c.handleRejected(pending{xid: req.Xid}, wire.CodeBadArguments, "without a session, only reads at consistency level 1 (local state) are allowed, and no watches")
	case c.sessionless && (req.Seq != 0 || err == nil && (req.Watch || !req.Kind.Read() && req.Kind != wire.Ping)):
		return c.handleRejected(pending{xid: req.Xid}, wire.CodeBadArguments, "writes and watches need a session")
	case req.Seq != 0 && (req.Kind.Write() || !req.Known()):
		if code, detail := c.vetoWrite(c.principal.Who(), req); code != wire.CodeOK {
			return c.rejectWrite(req, code, detail)
		}
		if full := c.shed(req, len(body)); full != "" {
			return c.rejectWrite(req, wire.CodeThrottled, full+"; retry the write later")
		}
		if !c.writeFitsObserver(req, len(body)) {
			return c.rejectWrite(req, wire.CodeNoSpace, observerFullDetail)
		}
		if c.needsSuperUser(req) {
			return c.rejectQuotaRequest(req)
		}
		var hash state.Fingerprint // computed once here, instead of in Apply on every server
		if err == nil && req.Idempotency.Key != "" && len(body) > bulk.SmallBytesMax && c.replica.level() >= state.LevelNewest {
			hash = state.RequestFingerprint(c.id, req)
		}
		// Even an invalid write must consume its sequence number.
		return c.handleWrite(pending{xid: req.Xid}, body, hash)
	case err != nil:
		code, detail := state.RefusalOf(err)
		return c.handleRejected(pending{xid: req.Xid}, code, detail)
	case req.Kind.Write():
		return c.handleRejected(pending{xid: req.Xid}, wire.CodeBadArguments, "a write needs a sequence number")
	case req.Seq != 0:
		c.disconnect(wire.CodeMarshalling, "only writes have a sequence number")
		return false
	}
	switch req.Kind {
	case wire.Ping:
		return c.handlePing(req.Xid)
	case wire.SetWatches, wire.RemoveWatch:
		req.Level = wire.Session // these requests need no read barrier
	case wire.AddWatches:
		req.Level, req.AtLeast = wire.AtLeast, req.Newest() // the replay starts from these zxids
	}
	return c.handleRead(req, responseForm{}, len(body))
}

// tooLarge rejects the request but keeps the connection open.
func (c *nativeConn) tooLarge(f *wire.FrameTooLarge) bool {
	c.readingInput = true
	kind, xid, seq, ack, ok := wire.PeekHeader(f.Head)
	c.readingInput = false
	detail := fmt.Sprintf("the request has %d bytes, the limit is %d", f.Length, wire.FrameMax)
	if !ok {
		c.disconnect(wire.CodeMarshalling, detail)
		return false
	}
	if seq == 0 || c.sessionless {
		return c.handleRejected(pending{xid: xid}, wire.CodeTooLarge, detail)
	}
	c.request.Reset()
	c.request.Kind = kind
	return c.rejectWrite(&wire.Request{Kind: kind, Xid: xid, Seq: seq, Ack: ack}, wire.CodeTooLarge, detail)
}

// rejectWrite proposes only the header of a write. That consumes its sequence number, without which
// later writes could not be applied.
func (c *nativeConn) rejectWrite(req *wire.Request, code wire.Code, detail string) bool {
	header := wire.AppendBareHeader(nil, req.Kind, req.Xid, req.Seq, req.Ack)
	return c.handleWrite(pending{xid: req.Xid, rejection: &rejection{code: code, detail: detail, numbered: true}}, header, state.Fingerprint{})
}

func (c *nativeConn) appendWelcome(out []byte, w *wire.Welcome) []byte {
	return wire.AppendWelcome(out, w)
}

func (c *nativeConn) appendGoodbye(out []byte, code wire.Code, detail string) []byte {
	if c.established {
		return wire.AppendGoodbye(out, code, detail)
	}
	return wire.AppendWelcome(out, &wire.Welcome{
		Code: code, Version: wire.ProtocolVersion, Server: c.me, Detail: detail, Cluster: c.replica.clusterID(),
		Capabilities: wire.CanReplayOneShots,
	})
}

func (c *nativeConn) appendPong(out []byte, xid wire.Xid, delivered znode.Zxid) []byte {
	return wire.AppendEmptyReply(out, xid, delivered)
}

func (c *nativeConn) appendRejection(out []byte, xid wire.Xid, r *rejection, _ responseForm, delivered znode.Zxid) []byte {
	return wire.AppendFailureReply(out, xid, r.code, delivered, &znode.Error{Detail: r.detail})
}

func (c *nativeConn) appendWriteResult(out []byte, p *pending, e *state.Effect) []byte {
	outcome := e.Reply
	if r := p.rejection; r != nil {
		// The log entry carries the rejection's code but not its detail text. Add the text to the
		// response, unless Apply rejected the write with a different code.
		d := wire.NewDecoder(outcome)
		code, zxid := wire.Code(d.Int()), znode.Zxid(d.Uint())
		if code == r.code {
			outcome = wire.AppendFailure(nil, code, zxid, &znode.Error{Detail: r.detail})
		}
	}
	return wire.AppendReply(out, p.xid, outcome)
}

func (c *nativeConn) appendReadResult(out []byte, req *wire.Request, _ responseForm) (_ []byte, code wire.Code, complete bool) {
	st := c.replica.locked()
	if c.sessionless && st.emptied {
		c.goodbyeLocked(wire.CodeNoQuorum, loadingDetail)
		return out, wire.CodeOK, true
	}
	if c.stale {
		out = wire.AppendAge(out, c.freshness.ageMS())
	}
	if e := c.supersededRead(req); e != nil {
		return wire.AppendFailureReply(out, req.Xid, wire.Code(e.Code), st.Zxid(), e), wire.Code(e.Code), true
	}
	mark := len(out)
	out, code, complete = c.responder.Respond(out, native.View{
		State: st.State, History: st.history, Session: c.id, Caller: c.access(), Identity: c.principal.Identity(),
		Capacity: c.eventWindow(),
	}, req)
	if c.unrestored != nil {
		redirected := c.redirectWatches()
		if redirected { // drop the error response, which would make the client cancel its watches
			out = out[:mark]
			c.goodbyeLocked(wire.CodeBusy, c.unrestored.Error())
		}
	}
	c.unrestored = nil
	return out, code, complete
}

func (c *nativeConn) appendEvent(out []byte, n watch.Notification) []byte {
	return c.responder.AppendEvent(out, c.replica.locked().Tree(), c.access(), &n)
}

// redirectWatches reports whether a session whose watches do not fit in this server's memory should
// be sent to another server. A session that returns within redirect.Period is not sent away again,
// because it needs a connection to release its locks.
func (c *nativeConn) redirectWatches() bool {
	repeated, _ := c.watches.redirects.Record(c.id)
	return !repeated
}

// redirect logs that a client uses the wrong port, and replies in its protocol if possible.
func (c *nativeConn) redirect(f *wrongport.Protocol) {
	text := fmt.Sprintf("%s is coxswain's client port: %s", c.cluster.ClientAddr(), f.Advice)
	c.warnOnce(c.socket.RemoteAddr(), "a client speaks "+f.Name+": "+text)
	if f.Reply != nil {
		c.respondAndClose([]byte(f.Reply(text + "\n")))
	}
}
