package juteclient

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// patience is how long a client waits for anything.
const patience = 30 * time.Second

// Client is the session of a client, and its connection.
type Client struct {
	Session  uint64 // 0: none yet
	Password []byte
	Timeout  time.Duration // of the session that the client asks for; 0: 10 s
	ReadOnly bool          // request read-only mode
	LastZxid znode.Zxid    // the newest that an answer had

	// Dial opens connections (default TCP).
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)

	// Notified has the notifications that came before the newest answer.
	Notified []jute.Notification

	socket net.Conn
	frames *wire.FrameReader
	xid    int32
}

// Reply is the answer to a request.
type Reply struct {
	Zxid          znode.Zxid
	Code          jute.Code
	jute.Response // if Code is OK
}

// Connect attaches the session of c to the server at addr, or opens one if c has none, and returns what the server has answered. The
// previous connection stays open: see Cut.
func (c *Client) Connect(addr string) (jute.ConnectResponse, error) {
	dial := c.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	socket, err := dial(context.Background(), "tcp", addr)
	if err != nil {
		return jute.ConnectResponse{}, err
	}
	return c.ConnectOn(socket)
}

// ConnectOn is Connect on a connection that is open.
func (c *Client) ConnectOn(socket net.Conn) (jute.ConnectResponse, error) {
	c.socket, c.frames = socket, wire.NewFrameReader(socket, wire.DiscardMax)
	request := jute.ConnectRequest{
		SessionID: c.Session, Password: c.Password, LastZxidSeen: c.LastZxid, TimeoutMS: int32(cmp.Or(c.Timeout, 10*time.Second).Milliseconds()), HasReadOnly: true,
		ReadOnly: c.ReadOnly,
	}
	if request.Password == nil {
		request.Password = make([]byte, jute.PasswordBytes)
	}
	if err := c.Write(jute.AppendConnectRequest(nil, &request)); err != nil {
		return jute.ConnectResponse{}, err
	}
	body, err := c.Frame()
	if err != nil {
		return jute.ConnectResponse{}, err
	}
	response, err := jute.DecodeConnectResponse(body)
	if err == nil && response.SessionID != 0 {
		c.Session, c.Password = response.SessionID, append([]byte(nil), response.Password...)
	}
	return response, err
}

// Write sends bytes as they are.
func (c *Client) Write(b []byte) error {
	if err := c.socket.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	_, err := c.socket.Write(b)
	return err
}

// Frame waits for the next frame of the server and returns its body, which is valid until the next call.
func (c *Client) Frame() ([]byte, error) { return c.frames.Next() }

// Send sends a request under the next xid, and does not wait for the answer.
func (c *Client) Send(r *jute.Request) error {
	c.xid++
	r.Xid = c.xid
	if r.Op == jute.OpPing {
		r.Xid = jute.XidPing
	}
	return c.Write(jute.AppendRequest(nil, r))
}

// Receive waits for the answer to a request that was sent, and takes the notifications before it.
func (c *Client) Receive(r *jute.Request) (*Reply, error) {
	for {
		body, err := c.Frame()
		if err != nil {
			return nil, err
		}
		body = append([]byte(nil), body...) // what is decoded refers to it
		h, rest, err := jute.DecodeReplyHeader(body)
		if err != nil {
			return nil, err
		}
		if h.Xid == jute.XidNotification {
			n, err := jute.DecodeNotification(h, rest)
			if err != nil {
				return nil, err
			}
			c.Notified = append(c.Notified, n)
			continue
		}
		if h.Xid != r.Xid {
			return nil, fmt.Errorf("the answer has xid %d, the oldest request %d", h.Xid, r.Xid)
		}
		c.LastZxid = max(c.LastZxid, h.Zxid)
		reply := &Reply{Zxid: h.Zxid, Code: h.Code}
		if h.Code == jute.CodeOK {
			err = reply.Response.Decode(r.Op, rest)
		}
		return reply, err
	}
}

// Do sends a request and waits for its answer. A code other than OK is no error.
func (c *Client) Do(r jute.Request) (*Reply, error) {
	if err := c.Send(&r); err != nil {
		return nil, err
	}
	return c.Receive(&r)
}

// Cut closes the connection. The session goes on.
func (c *Client) Cut() error { return c.socket.Close() }
