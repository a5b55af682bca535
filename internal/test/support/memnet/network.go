package memnet

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// windowDefault is the size to which Linux grows a send buffer.
const windowDefault = 4 << 20

// Config configures a network. The zero value is valid.
type Config struct {
	// Rand varies the delays. If it is nil they are constant. The network uses it under its lock.
	Rand *rand.Rand
	// Window is the number of unread bytes that one direction of a connection holds (default 4 MiB).
	Window int
	// InstantDial makes a dial take no time, and fail on a stalled path. It is needed because a
	// synctest bubble's clock stops if one goroutine dials while holding a mutex that another waits
	// for.
	InstantDial bool
	// Arrived, if set, is called under the network's lock with all data that arrives. Connections
	// are numbered from 1; up is the direction from the dialer to the listener.
	Arrived func(conn int, up bool, data []byte)
}

// A Network connects hosts. It starts without delays, stalls or bandwidth limits.
type Network struct {
	cfg Config

	mu        sync.Mutex
	delay     time.Duration
	steady    bool
	routes    map[Path]*route
	listeners map[string]*listener // latest listener at each address, even if closed
	links     []*link              // open at one end or both, and not reset; oldest first
	dialed    int
	ports     int // ephemeral ports assigned
	closed    bool
}

// A Path is one direction between two hosts.
type Path struct{ From, To string }

// A route is the state of a path, shared by all connections that use it.
type route struct {
	stalled   bool
	delay     time.Duration // overrides the network's delay if nonzero
	bandwidth int           // bytes per second; 0 is unlimited
	busyUntil time.Time     // when the segments queued for transmission will have left
}

// A link is a connection.
type link struct {
	number   int
	path     Path // direction from the dialer to the listener
	up, down *stream
}

// New returns an empty network.
func New(cfg Config) *Network {
	cfg.Window = cmp.Or(cfg.Window, windowDefault)
	return &Network{cfg: cfg, routes: map[Path]*route{}, listeners: map[string]*listener{}}
}

// SetDelay sets the one-way delay of all data sent from now on. With [Config].Rand, d is the mean:
// most delays are shorter, and a few are up to eight times as long.
func (n *Network) SetDelay(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay = d
}

// SetPathDelay is like [Network.SetDelay] for one path. Zero restores the network's delay.
func (n *Network) SetPathDelay(p Path, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.route(p).delay = d
}

// SetSteady makes delays constant, or lets [Config].Rand vary them again.
func (n *Network) SetSteady(steady bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.steady = steady
}

// SetBandwidth limits p to the given rate, which its connections share equally. Zero removes the
// limit.
func (n *Network) SetBandwidth(p Path, bytesPerSecond int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.route(p).bandwidth = bytesPerSecond
}

// Stall holds back all data on p until [Network.Release]. Dials between its hosts block.
func (n *Network) Stall(p Path) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.route(p).stalled = true
}

// Release ends a stall of p, if any, and delivers the data that is overdue.
func (n *Network) Release(p Path) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.route(p)
	r.stalled = false
	for _, l := range slices.Clone(n.links) {
		for _, s := range []*stream{l.up, l.down} {
			if s.route == r {
				s.deliver()
				s.transmit()
			}
		}
	}
}

// Cut resets the connections for which match returns true, and returns their number. Unread data is
// lost, and both ends fail at once. match is called under the network's lock, oldest connection
// first, with the path from the dialer to the listener.
func (n *Network) Cut(match func(Path) bool) (cut int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range slices.Clone(n.links) {
		if match(l.path) {
			l.up.arrived, l.up.finished, l.down.arrived, l.down.finished = nil, false, nil, false
			n.reset(l)
			cut++
		}
	}
	return cut
}

// Close cuts all connections and refuses new ones.
func (n *Network) Close() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.Cut(func(Path) bool { return true })
}

// The remaining methods in this file must be called with mu held.

func (n *Network) route(p Path) *route {
	if n.routes[p] == nil {
		n.routes[p] = new(route)
	}
	return n.routes[p]
}

func (n *Network) drawDelay(r *route) time.Duration {
	mean := cmp.Or(r.delay, n.delay)
	if n.cfg.Rand == nil || n.steady || mean == 0 {
		return mean
	}
	return time.Duration(1 + min(n.cfg.Rand.ExpFloat64(), 8)*float64(mean))
}

// after calls f with mu held once d has passed.
func (n *Network) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		f()
	})
}

// reset breaks l. Data that has arrived remains readable.
func (n *Network) reset(l *link) {
	for _, s := range []*stream{l.up, l.down} {
		s.broken, s.unsent, s.inFlight = true, nil, nil
		s.changed.Broadcast()
	}
	n.links = slices.DeleteFunc(n.links, func(other *link) bool { return other == l })
}
