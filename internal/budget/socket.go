package budget

import (
	"math"
	"net"
)

const (
	// unsentBytes is how much the kernel queues for a client beyond what is in flight. It may add
	// one segment of up to 64 KiB.
	unsentBytes = 16 << 10

	// fixedBufferBytes is the send buffer on systems that lack that limit. It includes the data in
	// flight, and so allows 12 MiB/s at 80 ms RTT.
	fixedBufferBytes = 1 << 20
)

// LimitSockets returns a listener whose connections do not buffer megabytes in the kernel. Those
// copies would escape the budget, yet count against a container's memory limit, and heartbeats
// would wait behind them.
func LimitSockets(l net.Listener) net.Listener { return limitedListener{l} }

type limitedListener struct{ net.Listener }

// Accept sets the limit on each connection, because those of a Multipath TCP listener, which is Go's
// default, do not inherit it.
func (l limitedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if socket, ok := c.(*net.TCPConn); ok && limitUnsent(socket, unsentBytes) != nil {
		_ = socket.SetWriteBuffer(fixedBufferBytes) // fails only if the socket is closed
	}
	return c, err
}

// LiftLimit lets the kernel take the last output of a connection that is closing, as far as its usual
// buffer allows. A slow client then gets it, although the server does not wait.
func LiftLimit(c net.Conn) {
	if socket, ok := c.(*net.TCPConn); ok {
		_ = limitUnsent(socket, math.MaxInt32) // on failure, the client gets less
	}
}
