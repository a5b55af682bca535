package simulation

import (
	"context"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

// A rawConn speaks the native protocol without the Go client, which would avoid most of what a
// server has to reject.
type rawConn struct {
	net.Conn
	frames  *wire.FrameReader
	hello   wire.Hello
	welcome wire.Welcome
	xid     wire.Xid
}

// handshake connects to any server. The caller closes the connection, even if the Welcome rejects it.
func (s *servers) handshake(ctx context.Context, host string, hello wire.Hello) (*rawConn, error) {
	conn, err := s.clients.Host(host).Dial(ctx, "tcp", s.clientAddr(s.anyNode().slot))
	if err != nil {
		return nil, err
	}
	c := &rawConn{Conn: conn, frames: wire.NewFrameReader(conn, wire.FrameMax), hello: hello}
	body, err := c.exchange(wire.AppendHello(nil, &hello))
	if err == nil {
		c.welcome, err = wire.DecodeWelcome(body)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *rawConn) exchange(frame []byte) ([]byte, error) {
	if err := c.SetDeadline(time.Now().Add(callWithin)); err != nil {
		return nil, err
	}
	if _, err := c.Write(frame); err != nil {
		return nil, err
	}
	return c.frames.Next()
}

// call returns the reply to req. If none comes, it closes the connection.
func (c *rawConn) call(req wire.Request) (reply wire.ServerFrame, ok bool) {
	c.xid++
	req.Xid = c.xid
	body, err := c.exchange(wire.AppendRequest(nil, &req))
	if err == nil {
		reply, err = wire.DecodeServerFrame(body)
	}
	if err != nil || reply.Xid != req.Xid {
		c.Close()
		return reply, false
	}
	return reply, true
}

// attachWrongly asks for live sessions with a wrong password until ctx is done, as a client does
// that has mixed up two clusters.
func (s *servers) attachWrongly(ctx context.Context) {
	for host := s.newClientHost(); wait(ctx, s.about(callWithin)); {
		ids := slices.Sorted(maps.Keys(s.model.sessions))
		if len(ids) == 0 {
			continue
		}
		id := oneOf(s.rng, ids...)
		c, err := s.handshake(ctx, host, wire.Hello{
			Version: wire.ProtocolVersion, SessionID: id, Password: wire.Password{byte(s.rng.IntN(2))},
			TimeoutMS: sessionTimeout.Milliseconds(), Attempt: s.model.sessions[id].attempt + 1,
		})
		if err != nil {
			continue
		}
		c.Close()
		switch c.welcome.Code {
		case wire.CodeOK:
			s.fail("S1: session %v is attached with a wrong password", id)
		case wire.CodeSessionExpired:
			s.count("wrong password rejected")
		}
	}
}
