package zookeeper

import (
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Client holds the protocol state of one connection. The zero value is ready for a new connection.
type Client struct {
	hasReadOnly     bool // the connect request had a readOnly field, so the response needs one
	acceptsReadOnly bool
	password        wire.Password // the session password, as the client knows it

	// Owned by the goroutine that reads from the connection.
	last    session.Seq  // sequence number of the session's latest write
	request jute.Request // the latest request
	encoded []byte       // the latest write, encoded as a native request

	// Owned by the goroutine that appends frames.
	persistent map[watchKey]wire.WatchID // the persistent watches of the connection
	newestID   wire.WatchID
	notified   notified // the latest live notification
	// replayed is the latest notification of a missed change. It is tracked separately from
	// notified, because missed changes may be encoded before live notifications that are sent ahead
	// of them.
	replayed    notified
	newestEvent znode.Zxid // highest zxid of any notification on this connection
	caughtUp    int        // how many one-shot watches of the current setWatches have been restored
	replaying   bool       // the current request's persistent watches are added and catching up
}

// Next tells the server what to do with a connection after a response.
type Next uint8

const (
	Go    Next = iota // continue with the next response
	More              // incomplete: call Answer again once there is buffer space
	Close             // close the connection once all appended frames are sent
)

// Connect decodes a client's first frame. After an error, the caller must close the connection
// without a response.
func (c *Client) Connect(body []byte) (wire.Hello, error) {
	r, err := jute.DecodeConnectRequest(body)
	if err != nil {
		return wire.Hello{}, err
	}
	c.hasReadOnly, c.acceptsReadOnly = r.HasReadOnly, r.ReadOnly
	// A password of any other length is treated as all zeros, and so is rejected.
	if len(r.Password) == len(c.password) {
		copy(c.password[:], r.Password)
	}
	return wire.Hello{
		Version: wire.ProtocolVersion, SessionID: session.ID(r.SessionID), Password: c.password, TimeoutMS: int64(r.TimeoutMS), LastZxid: r.LastZxidSeen,
	}, nil
}

// AcceptsReadOnly reports whether the client asked to be served even without a quorum.
func (c *Client) AcceptsReadOnly() bool { return c.acceptsReadOnly }

// AppendConnected appends the response to the connect request. The connection's writes are numbered
// after w.LastSeq. The only rejection that gets a response is an expired session. After any
// rejection, the caller closes the connection.
func (c *Client) AppendConnected(out []byte, w *wire.Welcome) []byte {
	r := jute.ConnectResponse{HasReadOnly: c.hasReadOnly}
	switch {
	case w.Code == wire.CodeOK:
		if w.Password != (wire.Password{}) { // the server sends a password only for a new session
			c.password = w.Password
		}
		c.last, r.ReadOnly = w.LastSeq, w.Version == wire.StaleVersion
		r.TimeoutMS, r.SessionID, r.Password = int32(w.TimeoutMS), uint64(w.SessionID), c.password[:]
	case w.Code == wire.CodeSessionExpired:
		r.Password = make([]byte, jute.PasswordBytes)
	default:
		return out
	}
	return jute.AppendConnectResponse(out, &r)
}

// Refused appends the response to a rejected request.
func (c *Client) Refused(out []byte, xid wire.Xid, f Form, code wire.Code, zxid znode.Zxid) ([]byte, Next) {
	sent, ends := projectCode(code)
	switch {
	case code == CodeLoginRequired:
		return appendHeader(out, xid, 0, jute.Code(code)), Close
	case code == CodeReadOnly:
		return appendHeader(out, xid, zxid, jute.Code(code)), Go
	case ends, f.restoresWatches():
		return out, Close
	case f.failed > 0 && len(f.parts) > 0:
		return appendFailedMulti(out, xid, zxid, len(f.parts), f.failed-1, sent), Go
	case f.IsLogin():
		return appendLoginReply(out, xid, f, sent), Close
	}
	return appendHeader(out, xid, zxid, sent), Go
}

// appendLoginReply appends the response to an addauth or a SASL step. It reports zxid 0, because a
// client would take a real zxid as the point from which to restore its watches, and miss events. A
// SASL response has a token even on an error, because the Java client always reads one.
func appendLoginReply(out []byte, xid wire.Xid, f Form, code jute.Code) []byte {
	out, start := beginReply(out, xid, 0, code)
	if f.op == jute.OpSASL {
		var token []byte
		if f.token != "" && code == jute.CodeOK {
			token = []byte(f.token)
		}
		out = jute.AppendBuffer(out, token)
	}
	return jute.EndFrame(out, start)
}

// Pong appends the response to a ping.
func (c *Client) Pong(out []byte, xid wire.Xid, zxid znode.Zxid) []byte {
	return appendHeader(out, xid, zxid, jute.CodeOK)
}

// appendHeader appends a response that has no body.
func appendHeader(out []byte, xid wire.Xid, zxid znode.Zxid, code jute.Code) []byte {
	out, start := beginReply(out, xid, zxid, code)
	return jute.EndFrame(out, start)
}

// beginReply starts a response frame and appends its header. The caller completes the frame with
// jute.EndFrame.
func beginReply(out []byte, xid wire.Xid, zxid znode.Zxid, code jute.Code) (_ []byte, start int) {
	out, start = jute.BeginFrame(out)
	return jute.AppendReplyHeader(out, jute.ReplyHeader{Xid: int32(uint32(xid)), Zxid: zxid, Code: code}), start
}
