package servertest

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
)

// serverNet simulates the network between the servers' Raft ports. A fault stalls a connection
// without losing data, like TCP under packet loss. The connection resumes when the fault is lifted,
// unless either end has closed it.
type serverNet struct {
	// memory is the in-memory network, or nil for real sockets. Real sockets are stalled by
	// wrapping them in a [link], which blocks writes. The in-memory network stalls connections
	// itself instead, because a server that blocked in a write while holding a mutex would stop a
	// synctest bubble's clock.
	memory *memnet.Network

	mu      sync.Mutex
	changed chan struct{}  // closed at the next change of the fields below
	index   map[string]int // server index by Raft address
	group   []int          // each server's partition number
	blocked map[way]bool
	delay   time.Duration // one-way latency; only with the in-memory network
	paused  []bool
	dead    []bool // killed: its connections are closed, new ones are refused
	links   map[*link]struct{}
}

// way is a direction between two servers.
type way struct{ from, to int }

func newServerNet(n int, memory *memnet.Network) *serverNet {
	return &serverNet{
		memory: memory, changed: make(chan struct{}), index: map[string]int{}, group: make([]int, n), blocked: map[way]bool{},
		paused: make([]bool, n), dead: make([]bool, n), links: map[*link]struct{}{},
	}
}

// host returns the host of server i.
func (n *serverNet) host(i int) host {
	if n.memory == nil {
		return machine{}
	}
	return n.memory.Host(strconv.Itoa(i))
}

// change runs f with mu held and wakes all goroutines waiting on changed.
func (n *serverNet) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	for from := 0; n.memory != nil && from < len(n.group); from++ {
		for to := range n.group {
			p := memnet.Path{From: strconv.Itoa(from), To: strconv.Itoa(to)}
			n.memory.SetPathDelay(p, n.delay)
			if n.open(way{from, to}) {
				n.memory.Release(p)
			} else {
				n.memory.Stall(p)
			}
		}
	}
	close(n.changed)
	n.changed = make(chan struct{})
}

// open reports whether data can pass. The caller holds mu.
func (n *serverNet) open(w way) bool {
	return !n.paused[w.from] && !n.paused[w.to] && n.group[w.from] == n.group[w.to] && !n.blocked[w]
}

// connected reports whether server i and the running servers it can reach in both directions form a
// majority.
func (n *serverNet) connected(i int, running []bool) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	reached := 0
	for j := range running {
		if running[i] && running[j] && (i == j && !n.paused[i] || i != j && n.open(way{i, j}) && n.open(way{j, i})) {
			reached++
		}
	}
	return reached > len(running)/2
}

// await blocks until data can flow in direction w. It returns ctx.Err() if ctx is done,
// os.ErrDeadlineExceeded once a nonzero deadline by has passed, net.ErrClosed if closed is closed,
// and ECONNREFUSED if either server was killed.
func (n *serverNet) await(ctx context.Context, w way, by time.Time, closed <-chan struct{}) error {
	var deadline <-chan time.Time
	for {
		n.mu.Lock()
		open, dead, changed := n.open(w), n.dead[w.from] || n.dead[w.to], n.changed
		n.mu.Unlock()
		switch {
		case dead:
			return syscall.ECONNREFUSED
		case open:
			return nil
		}
		if deadline == nil && !by.IsZero() {
			timer := time.NewTimer(time.Until(by))
			defer timer.Stop()
			deadline = timer.C
		}
		select {
		case <-changed:
		case <-closed:
			return net.ErrClosed
		case <-deadline:
			return os.ErrDeadlineExceeded
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// dialFrom returns the function with which server from connects to the others.
func (n *serverNet) dialFrom(from int) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		to, known := n.index[addr]
		if !known {
			return n.host(from).Dial(ctx, network, addr)
		}
		w := way{from, to}
		if n.memory == nil {
			if err := n.await(ctx, w, time.Time{}, nil); err != nil {
				return nil, fmt.Errorf("dial %s: %w", addr, err)
			}
		}
		conn, err := n.host(from).Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.dead[from] || n.dead[to] {
			conn.Close()
			return nil, fmt.Errorf("dial %s: %w", addr, syscall.ECONNREFUSED)
		}
		if n.memory != nil {
			return conn, nil
		}
		l := &link{Conn: conn, net: n, way: w, closed: make(chan struct{})}
		n.links[l] = struct{}{}
		return l, nil
	}
}

// kill closes all connections from and to server i, and refuses new ones until revive.
func (n *serverNet) kill(i int) {
	var cut []*link
	n.change(func() {
		n.dead[i] = true
		if name := strconv.Itoa(i); n.memory != nil {
			n.memory.Cut(func(p memnet.Path) bool { return p.From == name || p.To == name })
		}
		for l := range n.links {
			if l.way.from == i || l.way.to == i {
				cut = append(cut, l)
			}
		}
	})
	for _, l := range cut {
		l.Close()
	}
}

// revive connects server i to the network again, after it was killed, paused or stopped.
func (n *serverNet) revive(i int) {
	n.change(func() { n.dead[i], n.paused[i] = false, false })
}

// link is the dialing side of a connection between two servers.
type link struct {
	net.Conn
	net    *serverNet
	way    way // direction of written data; reads use the opposite direction
	closed chan struct{}
	once   sync.Once

	mu              sync.Mutex
	readBy, writeBy time.Time
}

// Read withholds both data and EOF while the inbound direction is blocked. A timeout may discard
// data, leaving the connection unusable.
func (l *link) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	l.mu.Lock()
	by := l.readBy
	l.mu.Unlock()
	if stalled := l.net.await(context.Background(), way{l.way.to, l.way.from}, by, l.closed); stalled != nil {
		return 0, stalled
	}
	return n, err
}

// Write blocks while the outbound direction is stalled.
func (l *link) Write(p []byte) (int, error) {
	l.mu.Lock()
	by := l.writeBy
	l.mu.Unlock()
	if err := l.net.await(context.Background(), l.way, by, l.closed); err != nil {
		return 0, err
	}
	return l.Conn.Write(p)
}

// SetReadDeadline sets the deadline for subsequent reads.
func (l *link) SetReadDeadline(t time.Time) error {
	l.mu.Lock()
	l.readBy = t
	l.mu.Unlock()
	return l.Conn.SetReadDeadline(t)
}

// SetWriteDeadline sets the deadline for subsequent writes.
func (l *link) SetWriteDeadline(t time.Time) error {
	l.mu.Lock()
	l.writeBy = t
	l.mu.Unlock()
	return l.Conn.SetWriteDeadline(t)
}

// SetDeadline sets the deadline for subsequent reads and writes.
func (l *link) SetDeadline(t time.Time) error {
	if err := l.SetReadDeadline(t); err != nil {
		return err
	}
	return l.SetWriteDeadline(t)
}

// CloseWrite closes the writing side at once, even while the outbound direction is stalled.
func (l *link) CloseWrite() error { return l.Conn.(*net.TCPConn).CloseWrite() }

// Close closes the connection and wakes any Read or Write that is stalled.
func (l *link) Close() error {
	l.once.Do(func() {
		close(l.closed)
		l.net.mu.Lock()
		delete(l.net.links, l)
		l.net.mu.Unlock()
	})
	return l.Conn.Close()
}
