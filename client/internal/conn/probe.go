package conn

import (
	"context"
	"fmt"
	"net"
	"os"

	"github.com/coxswain-io/coxswain/internal/reach"
	"github.com/coxswain-io/coxswain/internal/sleep"
	"github.com/coxswain-io/coxswain/wire"
)

// errFrozen is the timeout of a handshake that was abandoned for a server that responds.
var errFrozen = fmt.Errorf("waiting for the welcome: %w", os.ErrDeadlineExceeded)

// probeIfSlow distinguishes a frozen server from one that waits for a quorum or a disk, since the
// kernel accepts connections for both. If the handshake with t is slow, it races a probe of t
// against probes of all other addresses, and calls abort if one of those wins. The returned
// function stops probing and returns that winner, or nil.
func (d *Dialer) probeIfSlow(ctx context.Context, t reach.Target, abort func()) (stop func() *reach.Target) {
	if len(d.servers) == 1 && t.Siblings == 1 {
		return func() *reach.Target { return nil }
	}
	race := reach.Race{Targets: append([]reach.Target{t}, d.rotation()...), HeadStart: headStart(d.timeouts), Greet: d.probe}
	ctx, cancel := context.WithCancel(ctx)
	winner := make(chan *reach.Target, 1)
	go func() {
		defer close(winner)
		if sleep.For(ctx, race.HeadStart) != nil {
			return
		}
		if nc, first := d.Run(ctx, race); nc != nil {
			_ = nc.Close()
			if first != t && ctx.Err() == nil {
				winner <- &first
				abort()
			}
		}
	}()
	return func() *reach.Target {
		cancel()
		return <-winner
	}
}

// probe sends a hello of protocol version 0, which every release rejects at once and without
// consulting its peers.
func (d *Dialer) probe(nc net.Conn, t reach.Target) error {
	if d.TLS != nil {
		nc = d.secure(nc, t.Server)
	}
	_, _, err := Handshake(nc, &wire.Hello{}, dialTimeout)
	return err
}
