package zookeeper

import (
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/wire/jute"
	"github.com/coxswain-io/coxswain/znode"
)

// Client is the state of one connection. The zero value is that of a new one.
type Client struct {
	hasReadOnly     bool // the connect request had that field, and so must the answer
	acceptsReadOnly bool
	password        wire.Password // of the session, as the client knows it

	// Owned by the goroutine that reads.
	last    session.Seq  // number of the session's newest write
	request jute.Request // the newest one
	encoded []byte       // the newest write as a native request

	// Owned by the goroutine that appends frames.
	persistent  map[watchKey]wire.WatchID // the persistent watches of the connection
	newestID    wire.WatchID
	notified    notified   // the newest notification
	replayed    notified   // likewise among those of missed changes, which may be encoded ahead of their turn
	newestEvent znode.Zxid // see NewestEvent
	caughtUp    int        // paths of the setWatches that is being answered whose missed changes were notified
	replaying   bool       // the same for its persistent watches, which are added
}

// Next says how a connection goes on after an answer.
type Next uint8

const (
	Go    Next = iota // with the next answer
	More              // the answer is not complete: Answer must be called again with the same request when there is room
	Close             // it ends when all that was appended is sent
)

// Connect reads the first frame of a client. After an error the connection cannot go on, and there is no answer.
func (c *Client) Connect(body []byte) (wire.Hello, error) {
	r, err := jute.DecodeConnectRequest(body)
	if err != nil {
		return wire.Hello{}, err
	}
	c.hasReadOnly, c.acceptsReadOnly = r.HasReadOnly, r.ReadOnly
	if len(r.Password) == len(c.password) { // any other one is wrong, as zeros are
		copy(c.password[:], r.Password)
	}
	return wire.Hello{
		Version: wire.ProtocolVersion, SessionID: session.ID(r.SessionID), Password: c.password, TimeoutMS: int64(r.TimeoutMS), LastZxid: r.LastZxidSeen,
	}, nil
}

// AcceptsReadOnly reports whether the client asked to be served even without a quorum.
func (c *Client) AcceptsReadOnly() bool { return c.acceptsReadOnly }

// AppendConnected answers Connect. The writes of the connection are numbered from w.LastSeq on. Of the refusals the client is only told that
// its session has expired; the others have no answer. After each refusal the connection ends.
func (c *Client) AppendConnected(out []byte, w *wire.Welcome) []byte {
	r := jute.ConnectResponse{HasReadOnly: c.hasReadOnly}
	switch {
	case w.Code == wire.CodeOK:
		if w.Password != (wire.Password{}) { // of a new session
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

// Refused answers a request that is not carried out.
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

// appendLoginReply responds to an addauth or a SASL step. It sends no zxid, because clients would
// restore their watches from there. Java reads a SASL token even from an error response.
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

// Pong answers a ping.
func (c *Client) Pong(out []byte, xid wire.Xid, zxid znode.Zxid) []byte {
	return appendHeader(out, xid, zxid, jute.CodeOK)
}

// appendHeader appends an answer that has no body.
func appendHeader(out []byte, xid wire.Xid, zxid znode.Zxid, code jute.Code) []byte {
	out, start := beginReply(out, xid, zxid, code)
	return jute.EndFrame(out, start)
}

// beginReply appends the header of an answer, of which jute.EndFrame completes the frame.
func beginReply(out []byte, xid wire.Xid, zxid znode.Zxid, code jute.Code) (_ []byte, start int) {
	out, start = jute.BeginFrame(out)
	return jute.AppendReplyHeader(out, jute.ReplyHeader{Xid: int32(uint32(xid)), Zxid: zxid, Code: code}), start
}
