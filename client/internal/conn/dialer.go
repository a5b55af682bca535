package conn

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/network/addr"
	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/wire"
)

// An Attempt describes a failure to connect to one address.
type Attempt struct {
	Server string // as configured
	Addr   string // resolved address, or Server if it was not resolved
	Err    error  // an [*addr.Error] if Server is not a valid address
}

// An Attach function attaches a session to a new connection to addr. It sets final if the error
// ends the session, meaning that no other server would respond differently.
type Attach func(nc net.Conn, addr string) (c *Conn, final bool, err error)

// A Dialer connects to the servers in rotation and records why each failed. It may dial several
// addresses at once, but runs only one handshake at a time, because each handshake opens or moves a
// session. It is not safe for concurrent use.
type Dialer struct {
	*reach.Dialer
	TLS      *tls.Config           // if nil, connections are used as Dial returns them
	Roots    func() *x509.CertPool // if set, replaces TLS.RootCAs for each connection
	Trace    reach.Trace
	Progress func() // if set, called during Connect whenever Failures has changed
	Nearest  bool   // Seek looks for the nearest server if none is preferred

	servers   []string
	next      int // index of the server to try next
	preferred int // number of preferred servers, at the front of servers

	failures    int  // consecutive servers that failed, or disconnected within steadyAfter
	roundFailed bool // the latest failures completed a round of all servers
	timeouts    int  // handshake timeouts since the last connection that lasted steadyAfter
	// falseStarts counts the times that an address connected ahead of one dialed earlier and then
	// failed its handshake. It is reset together with timeouts.
	falseStarts int
	backoff     Backoff     // delay after each failed round
	tried       [][]Attempt // latest failures, per server

	surveyPause time.Duration // mean delay before Seek's next survey; see surveyPauseMin
	better      *candidate    // server for the next Connect to try first
	penalties   []penalty     // per server
}

// NewDialer returns a dialer that tries the servers in a random order; dial is nil for plain TCP.
// The caller must close it.
func NewDialer(servers []string, dial reach.DialFunc) *Dialer {
	d := &Dialer{Dialer: &reach.Dialer{Dial: dial}, tried: make([][]Attempt, len(servers))}
	if dial == nil {
		d.Dialer = reach.New(new(net.Dialer).DialContext)
	}
	d.Timeout = dialTimeout
	d.penalties = make([]penalty, len(servers))
	for _, server := range servers {
		// Trim the spaces that remain if a list such as "a, b" was split at its commas.
		d.servers = append(d.servers, strings.TrimSpace(server))
	}
	rand.Shuffle(len(d.servers), func(i, j int) { d.servers[i], d.servers[j] = d.servers[j], d.servers[i] })
	return d
}

// Prefer moves the given servers to the front of the list. It must be called before Connect.
func (d *Dialer) Prefer(servers []string) {
	for i, server := range d.servers {
		if slices.ContainsFunc(servers, func(p string) bool { return strings.TrimSpace(p) == server }) {
			d.servers[i], d.servers[d.preferred] = d.servers[d.preferred], server
			d.preferred++
		}
	}
}

// Connect attaches to the first server that accepts a connection, starting with the next in the
// rotation. If the handshake fails, it tries that server's other addresses. It returns nil, nil if
// all of that fails. A non-nil error either comes from ctx or is final for the session.
func (d *Dialer) Connect(ctx context.Context, attach Attach) (*Conn, error) {
	if c := d.visit(ctx, attach); c != nil {
		return c, nil
	}
	d.roundFailed = false
	failed := map[int][]Attempt{} // failures during this call, by server
	overtook := false
	record := func(t reach.Target, err error) {
		// Report an invalid address only if package net rejected it too, because a custom DialFunc
		// may accept other formats.
		if _, wrong := addr.Parse(t.Server); wrong != nil && noAddress(err) {
			err = wrong
		}
		a := Attempt{t.Server, cmp.Or(t.Addr, t.Server), err}
		failed[t.Index] = append(slices.DeleteFunc(failed[t.Index], func(b Attempt) bool { return b.Addr == a.Addr }), a)
		d.tried[t.Index] = failed[t.Index]
		overtook = overtook || errors.Is(err, reach.ErrOvertaken)
		if d.Progress != nil {
			d.Progress()
		}
		if d.Trace.Failed != nil {
			d.Trace.Failed(err)
		}
	}
	for handshakes := 1; ; handshakes++ {
		// Each address gets a head start before the next is dialed. It grows with each false start,
		// so that a nearby server that rejects the client cannot keep winning the race against a
		// distant one that would accept it.
		nc, t, connectTime := d.Run(ctx, reach.Race{Targets: d.rotation(), HeadStart: headStart(d.falseStarts), Failed: record})
		if nc == nil {
			if ctx.Err() == nil && d.Trace.Unreachable != nil && !d.Resolving() {
				d.Trace.Unreachable()
			}
			d.countFailures(len(d.servers))
			return nil, ctx.Err()
		}
		d.advanceTo(t.Index)
		c, final, responsive, err := d.handshake(ctx, nc, t, attach, connectTime)
		switch {
		case err == nil:
			c.server, d.tried[t.Index] = t.Index, nil
			d.next = (t.Index + 1) % len(d.servers)
			for _, other := range d.rotation()[:len(d.servers)-1] {
				d.Prefetch(other.Server) // resolve now, because DNS may be down during a failover
			}
			return c, nil
		case ctx.Err() != nil:
			return nil, ctx.Err()
		}
		if overtook {
			d.falseStarts++
		}
		d.Demote(t.Addr)
		record(t, err)
		switch {
		case final:
			d.next = (t.Index + 1) % len(d.servers)
			return nil, err
		case responsive != nil && responsive.Index != t.Index:
			d.advanceTo(responsive.Index)
			return nil, nil
		case handshakes >= t.Siblings:
			d.countFailures(1)
			d.next = (t.Index + 1) % len(d.servers)
			return nil, nil
		}
		overtook = false
	}
}

// headStart returns how long a dial race waits for one address before also trying the next. It is
// [reach.HeadStart] doubled tooShort times, but the doubling stops once it exceeds dialTimeout.
func headStart(tooShort int) time.Duration { return reach.HeadStart << min(tooShort, 4) }

// rotation returns all servers, starting with the next.
func (d *Dialer) rotation() []reach.Target {
	targets := make([]reach.Target, len(d.servers))
	for i := range targets {
		at := (d.next + i) % len(d.servers)
		targets[i] = reach.Target{Server: d.servers[at], Index: at}
	}
	return targets
}

// advanceTo makes server the next in the rotation, and counts those that it skips as failed.
func (d *Dialer) advanceTo(server int) {
	d.countFailures((server - d.next + len(d.servers)) % len(d.servers))
	d.next = server
}

func (d *Dialer) countFailures(n int) {
	d.roundFailed = d.roundFailed || d.failures%len(d.servers)+n >= len(d.servers)
	d.failures += n
}

// handshake runs attach on nc, a connection to t. If t appears frozen while another target answers
// a probe, handshake gives up early and returns that target as responsive.
func (d *Dialer) handshake(ctx context.Context, nc net.Conn, t reach.Target, attach Attach, connectTime time.Duration) (c *Conn, final bool, responsive *reach.Target, err error) {
	if d.Trace.Connected != nil {
		d.Trace.Connected(t.Server)
	}
	rtt := func() time.Duration { return connectTime }
	if d.TLS != nil {
		timed := &timedConn{Conn: nc, opened: time.Now()}
		rtt = func() time.Duration { return max(connectTime, timed.firstResponse()) }
		nc = d.secure(timed, t.Server)
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	stopProbing := d.probeIfSlow(ctx, t, rtt, func() { _ = nc.Close() })
	c, final, err = attach(nc, t.Addr)
	responsive = stopProbing()
	stop()
	if err == nil {
		// A probe may have just closed nc. Return c anyway; the caller then sees it fail and
		// reconnects.
		return c, false, nil, nil
	}
	_ = nc.Close()
	if responsive != nil && !final {
		err = errFrozen
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		d.timeouts++
	}
	return nil, final, responsive, err
}

// noAddress reports whether err means that package net rejected the address without dialing it.
func noAddress(err error) bool {
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return strings.HasPrefix(dns.Name, "tcp/") // the port name is unknown, as opposed to the host name
	}
	_, malformed := errors.AsType[*net.AddrError](err)
	op, ok := errors.AsType[*net.OpError](err)
	return malformed || ok && op.Op == "dial" && op.Addr == nil
}

// Patience returns how long to wait for a server's handshake response. It starts at usual and
// doubles, up to most, with each failed round of all servers and each handshake timeout, since the
// cluster may only be slow. When thousands of clients reconnect at once, timing out and retrying
// would only lengthen the server's queue.
func (d *Dialer) Patience(usual, most time.Duration) time.Duration {
	return max(usual, min(usual<<min(d.failures/len(d.servers)+d.timeouts, 8), most))
}

// Lost records that c has failed with err after being open for the duration lived.
func (d *Dialer) Lost(c *Conn, lived time.Duration, err error) {
	d.Demote(c.Addr)
	d.surveyPause = 0
	if !errors.Is(err, wire.CodeSessionExpired) {
		d.penalties[c.server].add(time.Now())
	}
	if lived >= steadyAfter {
		d.resetFailures()
		if d.preferred > 0 && c.server >= d.preferred {
			d.next = 0 // the preferred servers may be available again
		}
	} else {
		d.countFailures(1)
	}
	d.tried[c.server] = []Attempt{{d.servers[c.server], c.Addr, err}}
}

// Left records that c was closed in favor of the server that [Dialer.Seek] has found.
func (d *Dialer) Left(c *Conn) {
	d.resetFailures()
	d.next, d.better = c.server, new(c.better)
}

// Undo records that c was closed because the move to its server could not be completed. The next
// Connect starts with the previous server.
func (d *Dialer) Undo(c *Conn) {
	d.penalties[c.server].add(time.Now())
	d.next = c.previous
}

func (d *Dialer) resetFailures() {
	d.failures, d.roundFailed, d.timeouts, d.falseStarts, d.backoff = 0, false, 0, 0, Backoff{}
	clear(d.tried)
}

// Forgive clears the recorded failures. It is used when the latest failure was due to an ended
// session rather than to a server.
func (d *Dialer) Forgive() { clear(d.tried) }

// RoundFailed reports whether the latest attempt completed a round in which all servers failed.
func (d *Dialer) RoundFailed() bool { return d.roundFailed }

// Backoff returns how long to wait before the next attempt. It is 0 until a round of all servers
// has failed.
func (d *Dialer) Backoff() time.Duration {
	if !d.RoundFailed() {
		return 0
	}
	return d.backoff.Next()
}

// Backoff computes retry delays that double from 20 ms to one second, reduced by random jitter.
type Backoff struct{ last time.Duration }

// Next returns the next pause.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, backoffMin), BackoffMax)
	return b.last - rand.N(b.last/2)
}

// Failures returns the latest failures of all servers.
func (d *Dialer) Failures() []Attempt { return slices.Concat(d.tried...) }

// AllFailed reports whether every server has failed and hopeless is true for every failure. A dial
// that was abandoned because another address connected first does not count as a failure.
func (d *Dialer) AllFailed(hopeless func(error) bool) bool {
	open := func(a Attempt) bool { return errors.Is(a.Err, reach.ErrOvertaken) || !hopeless(a.Err) }
	for _, attempts := range d.tried {
		if len(attempts) == 0 || slices.ContainsFunc(attempts, open) {
			return false
		}
	}
	return true
}
