package tap

import (
	"encoding/binary"
	"net"

	"github.com/coxswain-io/coxswain/wire"
)

// Rewrite maps the body of a frame to the bytes that pass instead, including length prefixes. It
// must not retain body. Each direction of a connection calls it from one goroutine.
type Rewrite func(body []byte) []byte

// Pass is the [Rewrite] that changes nothing.
func Pass(body []byte) []byte {
	frame, mark := wire.BeginFrame(nil)
	return wire.EndFrame(append(frame, body...), mark)
}

// Requests returns a [Rewrite] that passes the handshake and calls change for each request.
func Requests(change func(r *wire.Request, frame []byte) []byte) Rewrite {
	return afterHandshake(func(body []byte) []byte {
		var r wire.Request
		if wire.DecodeRequest(body, &r) != nil {
			return Pass(body)
		}
		return change(&r, Pass(body))
	})
}

// Responses is like [Requests] for what a server sends, including events.
func Responses(change func(f *wire.ServerFrame, frame []byte) []byte) Rewrite {
	return afterHandshake(func(body []byte) []byte {
		f, err := wire.DecodeServerFrame(body)
		if err != nil {
			return Pass(body)
		}
		return change(&f, Pass(body))
	})
}

func afterHandshake(rewrite Rewrite) Rewrite {
	next := Pass
	return func(body []byte) []byte {
		defer func() { next = rewrite }()
		return next(body)
	}
}

// Wrap returns conn with up applied to the frames that the client writes, and down to those that
// it reads.
func Wrap(conn net.Conn, up, down Rewrite) net.Conn {
	return &tapped{Conn: conn, up: up, down: down, frames: wire.NewFrameReader(conn, wire.ReplyFrameMax)}
}

type tapped struct {
	net.Conn
	up, down Rewrite
	frames   *wire.FrameReader
	unsent   []byte // the beginning of a frame
	unread   []byte
}

func (c *tapped) Write(b []byte) (int, error) {
	c.unsent = append(c.unsent, b...)
	var out []byte
	for len(c.unsent) >= 4 {
		end := 4 + int(binary.BigEndian.Uint32(c.unsent))
		if len(c.unsent) < end {
			break
		}
		out = append(out, c.up(c.unsent[4:end])...)
		c.unsent = c.unsent[end:]
	}
	if _, err := c.Conn.Write(out); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (c *tapped) Read(b []byte) (int, error) {
	for len(c.unread) == 0 {
		body, err := c.frames.Next()
		if err != nil {
			return 0, err
		}
		c.unread = c.down(body)
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}
