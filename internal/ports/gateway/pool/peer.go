package pool

import (
	"context"
	"net"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
)

// Peer returns the server's end of the latest connection of an open client.
func (s *Entry) Peer() inprocess.Peer { return *s.end.Load() }

// recordPeer returns config with its dialer wrapped, so that each new connection is recorded for
// [Entry.Peer].
func (c *Pool) recordPeer(s *Entry, config client.Config) client.Config {
	dial := config.DialContext
	config.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err == nil {
			end := conn.(inprocess.Peer)
			s.end.Store(&end)
		}
		return conn, err
	}
	return config
}

// connect opens a connection to the server for a caller.
func (c *Pool) connect(who Caller) (net.Conn, error) {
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
	conn, err := connect(who.From, who.Certificate)
	if err == nil {
		conn.(inprocess.Peer).SetPriority(who.Priority)
	}
	return conn, err
}
