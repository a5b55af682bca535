package nameserver

import (
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/net/netutil"

	"github.com/coxswain-io/coxswain/internal/service/budget"
)

const (
	// connectionsMax limits the TCP connections. Further clients wait until one closes. Idle
	// connections are closed after eight seconds.
	connectionsMax = 256

	// writeTimeout limits the time to write a response over TCP.
	writeTimeout = 2 * time.Second

	// portAttempts limits the attempts to find an ephemeral port that is free for both TCP and UDP.
	portAttempts = 20
)

// listen opens one port for UDP and TCP.
func listen(addr string) (net.PacketConn, net.Listener, error) {
	for attempt := 1; ; attempt++ {
		tcp, err := net.Listen("tcp", addr)
		if err != nil {
			return nil, nil, err
		}
		udp, err := net.ListenPacket("udp", tcp.Addr().String())
		if err == nil {
			return udp, netutil.LimitListener(listener{budget.LimitSockets(tcp)}, connectionsMax), nil
		}
		tcp.Close()
		if _, port, _ := net.SplitHostPort(addr); port != "0" || attempt == portAttempts || !errors.Is(err, syscall.EADDRINUSE) {
			return nil, nil, err
		}
	}
}

// listener adds a write timeout to its connections, because package dns does not set one.
type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return conn{c}, nil
}

type conn struct{ net.Conn }

func (c conn) Write(p []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}
