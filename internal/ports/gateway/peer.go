package gateway

import (
	"context"
	"errors"
	"net"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
	"github.com/coxswain-io/coxswain/wire"
)

// peer is the server's end of a client's connection.
type peer = inprocess.Peer

// foreignPeer is a fallback peer for [Server] implementations whose connections do not implement
// that interface.
type foreignPeer struct{ pool *budget.Pool }

func (foreignPeer) Namespace() string                                 { return "" }
func (foreignPeer) BorrowValue(*budget.Holder, string, []byte) []byte { return nil }

func (p foreignPeer) NewHolder(interrupt func()) *budget.Holder {
	return p.pool.NewHolder("", interrupt)
}
func (foreignPeer) SetPriority(budget.Priority)                      {}
func (foreignPeer) ValueBytes(string) int                            { return 0 }
func (foreignPeer) SubtreeBytes(string) (nodes, bytes int)           { return 0, 0 }
func (foreignPeer) Granted(string) bool                              { return false }
func (foreignPeer) Visible(client.Zxid, []wire.Event) ([]bool, bool) { return nil, false }
func (foreignPeer) Delegate() (net.Conn, error)                      { return nil, errors.ErrUnsupported }

// peer returns the server's end of the latest connection of an open client.
func (s *shared) peer() peer { return *s.end.Load() }

// recordPeer returns config with its dialer wrapped, so that each new connection is recorded for
// [shared.peer].
func (c *clients) recordPeer(s *shared, config client.Config) client.Config {
	dial := config.DialContext
	config.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err == nil {
			end, ok := conn.(peer)
			if !ok {
				end = foreignPeer{&c.foreignPool}
			}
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
	if s, ok := c.server.(administeredServer); ok && who.gateway {
		return s.ConnectAdministrator()
	}
	connect := c.server.Connect
	if s, ok := c.server.(poolingServer); ok && who.pooled {
		connect = s.ConnectPooled
	}
	conn, err := connect(who.from, who.certificate)
	if end, ok := conn.(peer); ok {
		end.SetPriority(who.priority)
	}
	return conn, err
}
