package transport

import (
	"crypto/tls"
	"net"
	"syscall"
	"time"
)

// limitUnacknowledged is a net.Dialer Control function. It makes the connection fail if sent data,
// including the SYN, stays unacknowledged for unacknowledgedMax. It works only on Linux.
func limitUnacknowledged(_, _ string, socket syscall.RawConn) error {
	setUserTimeout(socket, unacknowledgedMax)
	return nil
}

// resetUserTimeout replaces the limit that limitUnacknowledged set on conn.
func resetUserTimeout(conn net.Conn, limit time.Duration) {
	withSocket(conn, func(socket syscall.RawConn) { setUserTimeout(socket, limit) })
}

// retransmitSteadily keeps TCP from doubling its first six retransmission timeouts while few packets
// are in flight. Three losses in a row then cost 0.6 s instead of 1.4 s. It works only on Linux.
func retransmitSteadily(conn net.Conn) { withSocket(conn, setLinearTimeouts) }

// segmentSize returns the most data that conn sends in one packet, or 0. It works only on Linux.
func segmentSize(conn net.Conn) (bytes int) {
	withSocket(conn, func(socket syscall.RawConn) { bytes = maxSegment(socket) })
	return bytes
}

// withSocket calls f if conn has a socket.
func withSocket(conn net.Conn, f func(syscall.RawConn)) {
	if c, ok := socketOf(conn).(syscall.Conn); ok {
		if socket, err := c.SyscallConn(); err == nil {
			f(socket)
		}
	}
}

// abort closes conn and discards its unsent data, which the kernel would otherwise keep sending.
func abort(conn net.Conn) {
	socket := socketOf(conn)
	if tcp, ok := socket.(interface{ SetLinger(int) error }); ok {
		_ = tcp.SetLinger(0) // fails only if it is closed
	}
	socket.Close()
}

// socketOf returns the connection below TLS, if any.
func socketOf(conn net.Conn) net.Conn {
	if secured, ok := conn.(*tls.Conn); ok {
		return secured.NetConn()
	}
	return conn
}
