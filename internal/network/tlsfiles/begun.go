package tlsfiles

import (
	"errors"
	"net"
)

// recordHandshake is the first byte of every TLS connection. None of coxswain's plaintext protocols
// begins with that byte: in the client protocol it would announce a frame of 352 MiB.
const recordHandshake = 0x16

// Begun waits for the first byte of an accepted connection, and reports whether it starts a TLS
// handshake. The returned connection replays that byte.
func Begun(c net.Conn) (begun net.Conn, secure bool, err error) {
	first := make([]byte, 1)
	if _, err := c.Read(first); err != nil {
		return nil, false, err
	}
	return &begunConn{Conn: c, first: first}, first[0] == recordHandshake, nil
}

// begunConn is a connection that replays its first byte.
type begunConn struct {
	net.Conn
	first []byte
}

func (b *begunConn) Read(p []byte) (int, error) {
	if len(b.first) > 0 {
		n := copy(p, b.first)
		b.first = b.first[n:]
		return n, nil
	}
	return b.Conn.Read(p)
}

// NetConn returns the socket, for setting its options.
func (b *begunConn) NetConn() net.Conn { return b.Conn }

// CloseWrite lets net/http deliver a response before it closes a connection with unread input.
func (b *begunConn) CloseWrite() error {
	if socket, ok := b.Conn.(interface{ CloseWrite() error }); ok {
		return socket.CloseWrite()
	}
	return errors.ErrUnsupported
}
