package conn

import (
	"context"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/wire"
)

// errFrozen is the timeout error for a handshake that was abandoned in favor of a server that
// responds.
var errFrozen = fmt.Errorf("waiting for the welcome: %w", os.ErrDeadlineExceeded)

// probeIfSlow watches the handshake with t for a frozen server. A slow handshake alone proves
// nothing, because the server may be waiting for a quorum or its disk. So if the handshake is slow,
// probeIfSlow races a probe of t against probes of all other addresses, and calls abort if another
// address wins. The returned function stops probing and returns that winner, or nil.
//
// rtt estimates the round-trip time to t. It lengthens t's head start, so that t does not lose
// merely because it is distant.
func (d *Dialer) probeIfSlow(ctx context.Context, t reach.Target, rtt func() time.Duration, abort func()) (stop func() *reach.Target) {
	if len(d.servers) == 1 && t.Siblings == 1 {
		return func() *reach.Target { return nil }
	}
	targets, patience := append([]reach.Target{t}, d.rotation()...), headStart(d.timeouts)
	ctx, cancel := context.WithCancel(ctx)
	winner := make(chan *reach.Target, 1)
	go func() {
		defer close(winner)
		if sleep.For(ctx, patience) != nil {
			return
		}
		for {
			assumed := rtt()
			nc, first, _ := d.Run(ctx, reach.Race{Targets: targets, HeadStart: patience + probeRoundTrips*assumed, Greet: d.probe})
			if nc == nil {
				return
			}
			_ = nc.Close()
			if first == t || ctx.Err() != nil {
				return
			}
			// Abort the handshake only if the round-trip estimate is unchanged. If it has changed,
			// t has responded meanwhile and is merely farther away than assumed, so the race is
			// repeated.
			if rtt() == assumed {
				winner <- &first
				abort()
				return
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

// A timedConn measures the first round trip of a TLS handshake. Unlike the TCP connect time, that
// includes the distance between a TCP proxy and the server behind it.
type timedConn struct {
	net.Conn
	opened time.Time
	first  atomic.Int64
}

func (c *timedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.first.Load() == 0 {
		c.first.Store(int64(time.Since(c.opened)))
	}
	return n, err
}

// firstResponse returns how long the first bytes took to arrive, or 0 if none have.
func (c *timedConn) firstResponse() time.Duration { return time.Duration(c.first.Load()) }
