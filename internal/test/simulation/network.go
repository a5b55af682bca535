package simulation

import (
	"context"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/checker/raftcheck"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
)

// network is a memnet.Network whose stalls nest.
type network struct {
	*memnet.Network
	stalls map[memnet.Path]int
}

func newNetwork(cfg memnet.Config, delay time.Duration) *network {
	n := &network{memnet.New(cfg), map[memnet.Path]int{}}
	n.SetDelay(delay)
	return n
}

// stall holds back the data on paths until release is called.
func (n *network) stall(paths ...memnet.Path) (release func()) {
	for _, p := range paths {
		n.stalls[p]++
		n.Stall(p)
	}
	return func() {
		for _, p := range paths {
			if n.stalls[p]--; n.stalls[p] == 0 {
				n.Release(p)
			}
		}
	}
}

// reset resets the connections from and to a host.
func (n *network) reset(host string) {
	n.Cut(func(p memnet.Path) bool { return p.From == host || p.To == host })
}

// paths returns the paths from each of from to each of to.
func paths(from, to []string) (all []memnet.Path) {
	for _, a := range from {
		for _, b := range to {
			if a != b {
				all = append(all, memnet.Path{From: a, To: b})
			}
		}
	}
	return all
}

func bothWays(a, b []string) []memnet.Path { return append(paths(a, b), paths(b, a)...) }

func hosts(nodes ...*node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.host())
	}
	return names
}

// partition stalls paths between servers until heal is called. Connections that stay stalled break,
// as TCP_USER_TIMEOUT makes them.
func (c *cluster) partition(paths ...memnet.Path) (heal func()) {
	release := c.peers.stall(paths...)
	timeout := time.AfterFunc(userTimeout, func() {
		c.peers.Cut(func(p memnet.Path) bool {
			return c.peers.stalls[p]+c.peers.stalls[memnet.Path{From: p.To, To: p.From}] > 0
		})
	})
	return func() {
		timeout.Stop()
		release()
	}
}

// mute holds back Raft's messages between nodes and the others until heal is called. Read queries
// and forwarded commands have their own connections, and still pass.
func (c *cluster) mute(nodes ...*node) (heal func()) {
	for _, n := range nodes {
		n.muted++
	}
	return func() {
		for _, n := range nodes {
			n.muted--
		}
	}
}

func (c *cluster) resetConnections(n *node) {
	c.peers.reset(n.host())
	c.clients.reset(n.host())
}

// silence makes a node unreachable while its machine boots. Its connections are reset afterwards.
func (c *cluster) silence(n *node) {
	heal := c.partition(bothWays(hosts(n), hosts(c.present()...))...)
	release := c.clients.stall(bothWays(hosts(n), c.clientHosts)...)
	time.AfterFunc(c.about(bootTime), func() {
		c.resetConnections(n)
		heal()
		release()
	})
}

// listenOn returns a function like net.Listen whose listeners close when the process is killed.
func (in *instance) listenOn(on *memnet.Network) func(network, addr string) (net.Listener, error) {
	return func(network, addr string) (net.Listener, error) {
		l, err := on.Host(in.node.host()).Listen(network, addr)
		if err == nil {
			in.listeners = append(in.listeners, l)
		}
		return l, err
	}
}

// dialPeer returns a dialer whose connections show all messages to the Raft checker.
func (c *cluster) dialPeer(from *instance) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.raftAddr() == addr })
		if i < 0 || c.nodes[i].unreachable > 0 {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.EHOSTUNREACH}
		}
		conn, err := c.peers.Host(from.node.host()).Dial(ctx, network, addr)
		if err != nil || c.restored {
			return conn, err
		}
		checked := &checkedConn{halfCloser: conn.(halfCloser), stream: c.raft.NewStream(), from: from, to: c.nodes[i]}
		c.conns = append(c.conns, checked)
		return checked, nil
	}
}

type halfCloser interface {
	net.Conn
	CloseWrite() error
}

type checkedConn struct {
	halfCloser
	stream  *raftcheck.Stream
	from    *instance
	to      *node
	stalled bool // nothing more arrives; see stall
}

func (c *checkedConn) Close() error {
	c.stalled = false // so that writes fail
	cluster := c.to.cluster
	cluster.conns = slices.DeleteFunc(cluster.conns, func(other *checkedConn) bool { return other == c })
	return c.halfCloser.Close()
}

func (c *checkedConn) Write(p []byte) (int, error) {
	c.stream.Write(p)
	if c.stream.CarriesRaft() {
		c.from.checkAnswer()
	}
	if c.stream.CarriesEntries() {
		time.Sleep(c.to.appendTime)
	}
	for c.held() {
		time.Sleep(pollEvery)
	}
	if len(p) > largePacketBytes && c.from.node.dropsLarge+c.to.dropsLarge > 0 {
		c.stall()
	}
	if c.stalled {
		return len(p), nil
	}
	return c.halfCloser.Write(p)
}

func (c *checkedConn) held() bool {
	if !c.stream.CarriesRaft() {
		return c.from.node.unheard > 0
	}
	return c.from.node.muted != c.to.muted || c.to.starved > 0 && c.stream.CarriesEntries()
}
