//go:build unix

package conn

import (
	"net"
	"syscall"
)

// direct performs non-blocking writes to a socket.
type direct struct {
	raw     syscall.RawConn
	attempt func(fd uintptr) bool // allocated once rather than per write

	// The argument and result of attempt.
	p []byte
	n int
}

// newDirect returns nil unless nc is a *net.TCPConn, since other types may transform written data.
func newDirect(nc net.Conn) *direct {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil // the connection is closed; the next write reports that
	}
	d := &direct{raw: raw}
	d.attempt = func(fd uintptr) bool {
		d.n, _ = syscall.Write(int(fd), d.p)
		return true // never wait for the socket to become writable
	}
	return d
}

// write writes p without blocking and returns the number of bytes written. Errors are left for the
// blocking write of the remainder to report. p is not retained.
func (d *direct) write(p []byte) int {
	d.p, d.n = p, 0
	_ = d.raw.Write(d.attempt) // fails if the connection is closed
	d.p = nil
	return max(d.n, 0)
}
