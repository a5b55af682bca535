package budget

import (
	"math"
	"net"
	"net/http"
	"sync"
)

const (
	// unsentBytes is how much the kernel queues for a client beyond what is in flight. It may add
	// one segment of up to 64 KiB.
	unsentBytes = 16 << 10

	// fixedBufferBytes is the send buffer size on systems that cannot limit unsent bytes. It
	// includes the data in flight, and so allows 12 MiB/s at 80 ms RTT.
	fixedBufferBytes = 1 << 20
)

// LimitSockets returns a listener whose connections keep little unsent data in the kernel, instead
// of megabytes. Such data would not be charged to the budget, yet would count against a container's
// memory limit, and heartbeats would have to wait behind it.
func LimitSockets(l net.Listener) net.Listener { return limitedListener{l} }

type limitedListener struct{ net.Listener }

// Accept limits the unsent data of each new connection. Setting the limit once on the listener
// would not work, because the connections of a Multipath TCP listener, which is Go's default, do
// not inherit it.
func (l limitedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if socket, ok := c.(*net.TCPConn); ok && limitUnsent(socket, unsentBytes) != nil {
		_ = socket.SetWriteBuffer(fixedBufferBytes) // fails only if the socket is closed
	}
	return c, err
}

// LiftLimit removes the limit of [LimitSockets] from a closing connection, so that the kernel
// accepts as much of the remaining output as its usual buffer holds. A slow client then receives
// that output, although the server does not wait. LiftLimit unwraps connections that have a NetConn
// method, as TLS connections do.
func LiftLimit(c net.Conn) {
	switch c := c.(type) {
	case *net.TCPConn:
		_ = limitUnsent(c, math.MaxInt32) // on failure, the client may miss some output
	case interface{ NetConn() net.Conn }:
		LiftLimit(c.NetConn())
	}
}

// LiftOnShutdown makes [http.Server.Shutdown] call [LiftLimit] for the connections of s. Call it after
// setting s.ConnState, and before serving.
func LiftOnShutdown(s *http.Server) {
	var open sync.Map
	next := s.ConnState
	s.ConnState = func(c net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			open.Store(c, nil)
		case http.StateClosed, http.StateHijacked:
			open.Delete(c)
		}
		if next != nil {
			next(c, state)
		}
	}
	s.RegisterOnShutdown(func() {
		for c := range open.Range {
			LiftLimit(c.(net.Conn))
		}
	})
}
