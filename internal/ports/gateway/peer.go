package gateway

import (
	"context"
	"net"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
)

// peer is the server's end of a client's connection.
type peer = inprocess.Peer

// peer returns the server's end of the latest connection of an open client.
func (s *shared) peer() peer { return *s.end.Load() }

// recordPeer returns config with its dialer wrapped, so that each new connection is recorded for
// [shared.peer].
func (c *clients) recordPeer(s *shared, config client.Config) client.Config {
	dial := config.DialContext
	config.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err == nil {
			end := conn.(peer)
			s.end.Store(&end)
		}
		return conn, err
	}
	return config
}

// connect opens a connection to the server for a caller.
func (c *clients) connect(who caller) (net.Conn, error) {
	if who.delegator != nil {
		return who.delegator.Delegate()
	}
	if who.gateway {
		return c.server.ConnectAdministrator()
	}
	connect := c.server.Connect
	if who.pooled {
		connect = c.server.ConnectPooled
	}
	conn, err := connect(who.from, who.certificate)
	if err == nil {
		conn.(peer).SetPriority(who.priority)
	}
	return conn, err
}
