package memnet

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

const (
	// redialEvery is the interval at which a dial retries a stalled path, like a repeated SYN.
	redialEvery = 200 * time.Millisecond
	// Ephemeral ports are assigned in sequence from the upper half of the range.
	firstEphemeral = 1 << 15
)

// A Host is a machine on a network.
type Host struct {
	net  *Network
	name string
}

// Host returns the host with the given name. Its connections come from that name if it is an IP
// address, and otherwise from 127.0.0.1.
func (n *Network) Host(name string) Host { return Host{n, name} }

// Listen is like [net.Listen]. All hosts share one address space, in which addresses are compared
// as strings. Port 0 picks a free port.
func (h Host) Listen(network, address string) (net.Listener, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	ip, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Err: err}
	}
	if port == "0" {
		address = n.ephemeral(ip)
	}
	if n.listening(address) {
		return nil, &net.OpError{Op: "listen", Net: network, Addr: addrOf(address), Err: syscall.EADDRINUSE}
	}
	l := &listener{host: h, addr: addrOf(address)}
	l.changed.L = &n.mu
	n.listeners[address] = l
	return l, nil
}

// Dial is like [net.Dialer.DialContext]. It takes one round trip, and blocks while either direction
// to the host that last listened on address is stalled.
func (h Host) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	n := h.net
	n.mu.Lock()
	peer := h.name
	if l := n.listeners[address]; l != nil {
		peer = l.host.name
	}
	var wait time.Duration
	if !n.cfg.InstantDial {
		wait = n.drawDelay(n.route(Path{h.name, peer})) + n.drawDelay(n.route(Path{peer, h.name}))
	}
	n.mu.Unlock()
	for ; ; wait = redialEvery {
		err := ctx.Err()
		if wait > 0 {
			err = sleep.For(ctx, wait)
		}
		var c net.Conn
		if err == nil {
			c, err = h.connect(address)
		}
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Addr: addrOf(address), Err: err}
		}
		if c != nil {
			return c, nil
		}
	}
}

// connect makes one attempt to connect to address. If the path is stalled, it returns neither a
// connection nor an error so that Dial retries, unless [Config].InstantDial is set.
func (h Host) connect(address string) (net.Conn, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	to := n.listeners[address]
	if to == nil || n.closed {
		return nil, syscall.ECONNREFUSED
	}
	up, down := n.route(Path{h.name, to.host.name}), n.route(Path{to.host.name, h.name})
	if up.stalled || down.stalled {
		if n.cfg.InstantDial {
			return nil, syscall.EHOSTUNREACH
		}
		return nil, nil
	}
	if to.closed {
		return nil, syscall.ECONNREFUSED
	}
	dialer, accepted := h.pair(to.host, to.addr)
	to.backlog = append(to.backlog, accepted)
	to.changed.Broadcast()
	return dialer, nil
}

// Pipe returns the ends of a connection from h to itself, like a socket pair.
func (h Host) Pipe() (net.Conn, net.Conn) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.pair(h, addrOf("127.0.0.1:0"))
}

// pair returns the ends of a new connection to the address at of host to. The caller holds mu.
func (h Host) pair(to Host, at net.Addr) (dialer, accepted *conn) {
	n := h.net
	n.dialed++
	l := &link{number: n.dialed, path: Path{h.name, to.name}}
	l.up, l.down = newStream(n, l, n.route(l.path)), newStream(n, l, n.route(Path{to.name, h.name}))
	l.up.reverse, l.down.reverse = l.down, l.up
	n.links = append(n.links, l)
	ip := "127.0.0.1"
	if _, err := netip.ParseAddr(h.name); err == nil {
		ip = h.name
	}
	from := addrOf(n.ephemeral(ip))
	return &conn{net: n, in: l.down, out: l.up, local: from, remote: at}, &conn{net: n, in: l.up, out: l.down, local: at, remote: from}
}

// listening reports whether address is in use. The caller holds mu.
func (n *Network) listening(address string) bool {
	return n.listeners[address] != nil && !n.listeners[address].closed
}

// ephemeral returns a free address at ip. The caller holds mu.
func (n *Network) ephemeral(ip string) string {
	for {
		n.ports++
		if address := net.JoinHostPort(ip, strconv.Itoa(firstEphemeral+n.ports%firstEphemeral)); !n.listening(address) {
			return address
		}
	}
}

// addrOf returns a [*net.TCPAddr] if address is numeric, because servers expect that type.
func addrOf(address string) net.Addr {
	if numeric, err := netip.ParseAddrPort(address); err == nil {
		return net.TCPAddrFromAddrPort(numeric)
	}
	return namedAddr(address)
}

type namedAddr string

func (a namedAddr) Network() string { return "tcp" }
func (a namedAddr) String() string  { return string(a) }

// listener implements [net.Listener].
type listener struct {
	host Host
	addr net.Addr

	changed sync.Cond
	backlog []*conn
	closed  bool
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	for len(l.backlog) == 0 && !l.closed {
		l.changed.Wait()
	}
	if l.closed {
		return nil, net.ErrClosed
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

// Close resets the connections that have not been accepted.
func (l *listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	for _, c := range l.backlog {
		l.host.net.reset(c.in.link)
	}
	l.closed, l.backlog = true, nil
	l.changed.Broadcast()
	return nil
}
