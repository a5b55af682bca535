package zkimport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// sessionTimeout is the session timeout that a connection requests. By default, servers cap it
	// at 40 s.
	sessionTimeout = 30 * time.Second
	// answerMax is how long to wait for a response.
	answerMax = 30 * time.Second
	// connections is the number of connections that a Reader opens.
	connections = 4
	// inFlightMax limits the outstanding requests per connection. A server throttles its clients
	// once they have 1000 outstanding in total.
	inFlightMax = 64
	// batchMax limits the nodes in one multiRead, because the response may contain a megabyte for
	// each.
	batchMax = 32
)

// A call is a queued or outstanding request.
type call struct {
	op   jute.Op
	path string
	more []call // the parts of an OpMultiRead
	xid  int32
}

// A connection is a session with a ZooKeeper server. Responses arrive in request order, so one
// goroutine suffices.
type connection struct {
	socket   net.Conn
	frames   *wire.FrameReader
	out      []byte // requests that are not sent yet
	inFlight []call // oldest first
	xid      int32  // xid of the latest request
	deadline time.Time
	session  uint64
	password []byte
	zxid     znode.Zxid // the highest zxid seen

	// notified is called for each watch notification.
	notified func(jute.Notification)
}

// connect opens a session, whose socket is closed when ctx is done. credentials is "user:password"
// or empty.
func connect(ctx context.Context, addr, credentials string) (*connection, error) {
	dialer := reach.New(new(net.Dialer).DialContext)
	dialer.Timeout = answerMax
	defer dialer.Close()
	socket, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { socket.Close() })
	return handshake(socket, credentials)
}

// handshake opens a session over socket, which it closes on failure.
func handshake(socket net.Conn, credentials string) (*connection, error) {
	c := &connection{socket: socket, frames: wire.NewFrameReader(socket, wire.DiscardMax), notified: func(jute.Notification) {}}
	if err := c.open(credentials); err != nil {
		socket.Close()
		return nil, err
	}
	return c, nil
}

func (c *connection) open(credentials string) error {
	c.out = jute.AppendConnectRequest(c.out, &jute.ConnectRequest{
		TimeoutMS: int32(sessionTimeout.Milliseconds()), Password: make([]byte, jute.PasswordBytes), HasReadOnly: true,
	})
	if err := c.flush(); err != nil {
		return err
	}
	body, err := c.frame()
	if err != nil {
		return err
	}
	switch r, err := jute.DecodeConnectResponse(body); {
	case err != nil:
		return fmt.Errorf("not a ZooKeeper server: %w", err)
	case r.SessionID == 0:
		return errors.New("the server did not open a session")
	default:
		c.session, c.password = r.SessionID, bytes.Clone(r.Password)
	}
	if credentials == "" {
		return nil
	}
	c.send(&jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte(credentials)})
	return c.expect(nil)
}

// close ends the session. If that fails, the session expires.
func (c *connection) close() {
	c.send(&jute.Request{Op: jute.OpCloseSession})
	_ = c.expect(nil)
	c.socket.Close()
}

// send queues a request for the next flush.
func (c *connection) send(r *jute.Request) { c.enqueue(r, nil) }

// sendAll queues reads as one multiRead.
func (c *connection) sendAll(reads []call) {
	r := jute.Request{Op: jute.OpMultiRead}
	for _, read := range reads {
		r.AddPart(&jute.Request{Op: read.op, Path: read.path})
	}
	c.enqueue(&r, reads)
}

func (c *connection) enqueue(r *jute.Request, parts []call) {
	c.xid++
	r.Xid = c.xid
	c.inFlight = append(c.inFlight, call{op: r.Op, path: r.Path, more: parts, xid: r.Xid})
	c.out = jute.AppendRequest(c.out, r)
}

func (c *connection) flush() error {
	if len(c.out) == 0 {
		return nil
	}
	if now := time.Now(); c.deadline.Sub(now) < answerMax {
		c.deadline = now.Add(2 * answerMax)
		if err := c.socket.SetDeadline(c.deadline); err != nil {
			return err
		}
	}
	_, err := c.socket.Write(c.out)
	c.out = c.out[:0]
	return err
}

func (c *connection) frame() ([]byte, error) {
	body, err := c.frames.Next()
	if errors.Is(err, io.EOF) {
		return nil, errors.New("the ZooKeeper server has closed the connection; its log may say why")
	}
	return body, err
}

// receive waits for the response to the oldest request. rest is its body, valid until the next
// call.
func (c *connection) receive() (of call, code jute.Code, rest []byte, err error) {
	if err := c.flush(); err != nil {
		return of, 0, nil, err
	}
	for {
		body, err := c.frame()
		if err != nil {
			return of, 0, nil, err
		}
		header, rest, err := jute.DecodeReplyHeader(body)
		if err != nil {
			return of, 0, nil, err
		}
		if header.Xid == jute.XidNotification {
			n, err := jute.DecodeNotification(header, rest)
			if err != nil {
				return of, 0, nil, err
			}
			c.notified(n)
			continue
		}
		of, c.inFlight = c.inFlight[0], c.inFlight[1:]
		if of.xid != header.Xid {
			return of, 0, nil, fmt.Errorf("the ZooKeeper server responded to request %d, expected %d", header.Xid, of.xid)
		}
		c.zxid = max(c.zxid, header.Zxid)
		return of, header.Code, rest, nil
	}
}

// expect waits for the response to the only outstanding request, and decodes it into r unless r is
// nil. It returns a non-OK code as an error.
func (c *connection) expect(r *jute.Response) error {
	of, code, rest, err := c.receive()
	switch {
	case err != nil:
		return err
	case code != jute.CodeOK:
		return fmt.Errorf("%v: %w", of.op, code)
	case r == nil:
		return nil
	}
	return r.Decode(of.op, rest)
}
