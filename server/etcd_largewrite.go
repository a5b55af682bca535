package server

import (
	"context"
	"time"

	etcd "github.com/coxswain-io/coxswain/internal/etcd/backend"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/wire"
)

// awaitTicket returns the granted ticket for a write, or nil if it is small. It gives up if a whole
// request timeout passes without any log entry being applied.
func (c *etcdClient) awaitTicket(ctx context.Context, bytes int) (*bulk.Ticket, error) {
	if bytes <= bulk.SmallBytesMax {
		return nil, nil
	}
	ticket := c.gate.Request(bytes)
	for waiting := true; waiting && !isClosed(ticket.Granted()); {
		index := c.replica.appliedIndex()
		select {
		case <-ticket.Granted():
		case <-ctx.Done():
			ticket.Hurry() // see hangUpGrace
			waiting = false
		case <-c.owner.closing.Done():
			waiting = false
		case <-time.After(etcd.RequestTimeout):
			waiting = c.replica.appliedIndex() != index
		}
	}
	if !isClosed(ticket.Granted()) {
		ticket.Cancel()
		return nil, etcdError(wire.CodeForgotten, c.freshness.noQuorum())
	}
	return ticket, nil
}
