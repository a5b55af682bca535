package conn

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/wire"
)

// Seek periodically probes the other servers while c is open, and calls leave whenever it finds a
// better one. That is a preferred server or, if none is configured and Nearest is set, one with a
// shorter round trip. Seek returns when no server can be better than c's, or ctx is done. No other
// method of d may be called meanwhile.
func (d *Dialer) Seek(ctx context.Context, c *Conn, leave func()) {
	if len(d.servers) == 1 || c.server < d.preferred || d.preferred == 0 && !d.Nearest {
		return
	}
	// Wait longer before probing if the handshake was slow. That may mean that many clients are
	// connecting, and probes would add to the load.
	d.surveyPause = max(d.surveyPause, surveyPauseMin, min(surveyPausePerHandshake*c.rtt, surveyPauseMax))
	for d.preferred > 0 || c.rtt > nearMargin {
		pause := d.surveyPause
		if sleep.For(ctx, pause/2+rand.N(pause)) != nil {
			return
		}
		d.surveyPause = min(4*pause, surveyPauseMax)
		if better, ok := d.survey(ctx, c); ok {
			c.better = better
			leave()
		}
	}
}

// visit attaches to the better server that Seek has found, if any, or to the next in the rotation
// if that connects faster. It returns nil after any failure, and Connect then falls back on the
// rotation.
func (d *Dialer) visit(ctx context.Context, attach Attach) *Conn {
	if d.better == nil {
		return nil
	}
	better := reach.Target{Server: d.servers[d.better.server], Index: d.better.server}
	previous := d.rotation()[0]
	race := reach.Race{Targets: []reach.Target{better, previous}, HeadStart: reach.HeadStart + d.better.rtt}
	d.better = nil
	var c *Conn
	nc, t, connectTime := d.Run(ctx, race)
	if nc != nil {
		c, _, _, _ = d.handshake(ctx, nc, t, attach, connectTime)
	}
	moved := c != nil && t.Index == better.Index
	if !moved {
		d.penalties[better.Index].add(time.Now())
	}
	if c == nil {
		return nil
	}
	c.server, c.Moved, c.previous = t.Index, moved, previous.Index
	d.next = (t.Index + 1) % len(d.servers)
	return c
}

// A candidate is a server that the client may move to, with its shortest measured round-trip time.
type candidate struct {
	server int
	rtt    time.Duration
}

// survey probes the other servers for several rounds, and returns one that was ready and better
// than c's server in every round. It picks at random among the nearest, so that the clients in a
// region spread over its servers.
func (d *Dialer) survey(ctx context.Context, c *Conn) (candidate, bool) {
	var candidates []candidate
	for i := range d.servers {
		if i != c.server && (d.preferred == 0 || i < d.preferred) && !d.penalties[i].active(time.Now()) {
			candidates = append(candidates, candidate{server: i, rtt: unreachable})
		}
	}
	for round := range surveyRounds {
		if round > 0 && sleep.For(ctx, surveyRoundPause) != nil {
			return candidate{}, false
		}
		limit := unreachable
		if d.preferred == 0 {
			rtt := d.distance(ctx, reach.Target{Server: d.servers[c.server], Addr: c.Addr})
			c.rtt = min(c.rtt, rtt)
			if rtt == unreachable || c.rtt <= nearMargin {
				return candidate{}, false
			}
			limit = c.rtt - nearMargin
		}
		var better []candidate
		for _, other := range candidates {
			t := reach.Target{Server: d.servers[other.server]}
			rtt := d.distance(ctx, t)
			if rtt >= limit {
				continue
			}
			if d.ready(ctx, t, c.cluster) {
				better = append(better, candidate{other.server, min(other.rtt, rtt)})
			}
		}
		candidates = better
		if len(candidates) == 0 {
			return candidate{}, false
		}
	}
	nearest := unreachable
	for _, other := range candidates {
		nearest = min(nearest, other.rtt)
	}
	candidates = slices.DeleteFunc(candidates, func(other candidate) bool { return other.rtt > nearest+nearMargin })
	return candidates[rand.N(len(candidates))], true
}

// unreachable is the distance of a server that does not respond.
const unreachable = time.Duration(math.MaxInt64)

// distance measures the round trip to t by timing the rejection of a probe. Timing the TCP connect
// would measure only the distance to a proxy, if there is one.
func (d *Dialer) distance(ctx context.Context, t reach.Target) time.Duration {
	welcome, rtt := d.ask(ctx, t, &wire.Hello{})
	if welcome == nil || welcome.Code != wire.CodeVersionMismatch {
		return unreachable
	}
	return rtt
}

// ready reports whether t belongs to cluster and is in contact with a quorum. It sends a hello that
// claims to have seen the highest possible zxid. A server rejects that only after a read barrier,
// which needs a quorum, and before checking any login.
func (d *Dialer) ready(ctx context.Context, t reach.Target, cluster wire.Cluster) bool {
	welcome, _ := d.ask(ctx, t, &wire.Hello{Version: wire.ProtocolVersion, LastZxid: math.MaxInt64})
	return welcome != nil && welcome.Code == wire.CodeZxidAhead && welcome.Cluster == cluster
}

// ask sends hello on a separate connection. It returns the response, or nil, and the round-trip
// time.
func (d *Dialer) ask(ctx context.Context, t reach.Target, hello *wire.Hello) (*wire.Welcome, time.Duration) {
	nc, t, _ := d.Run(ctx, reach.Race{Targets: []reach.Target{t}, HeadStart: reach.HeadStart})
	if nc == nil {
		return nil, 0
	}
	if d.TLS != nil {
		nc = d.secure(nc, t.Server)
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })()
	c, welcome, err := Handshake(nc, hello, dialTimeout)
	if err != nil {
		return nil, 0
	}
	return welcome, c.rtt
}
