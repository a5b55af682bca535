package servertest

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
	"github.com/coxswain-io/coxswain/internal/test/support/nosync"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
)

// A Cluster is a set of servers running in the current process. Its methods identify servers by
// zero-based index; server i has member ID i+1. The servers listen on loopback and have
// [server.Config].AllowAnonymous set, so the cluster starts open even with a super user.
type Cluster struct {
	// Immutable after Start, except that starting a server records its ZooKeeper ports.
	t       testing.TB
	configs []server.Config
	between *serverNet // the network between the servers
	clients *clientNet // the network between clients and servers

	mu      sync.Mutex
	servers []*server.Server // nil if stopped
}

// A host opens sockets, real or in memory.
type host interface {
	Listen(network, addr string) (net.Listener, error)
	Dial(ctx context.Context, network, addr string) (net.Conn, error)
}

// machine is the host that opens real sockets.
type machine struct{}

func (machine) Listen(network, addr string) (net.Listener, error) { return net.Listen(network, addr) }

func (machine) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, addr)
}

// An Option modifies each server's configuration before the server starts.
type Option func(*server.Config)

// Start starts a cluster of n servers and waits until they are ready. The servers are stopped when
// the test ends.
func Start(t testing.TB, n int, options ...Option) *Cluster {
	t.Helper()
	// Detect a synctest bubble. Only there does time.Now lack the monotonic reading that Round(0)
	// strips.
	if now := time.Now(); now == now.Round(0) {
		t.Fatal("Start uses real sockets, which stop the clock of a synctest bubble; use StartVirtual")
	}
	addrs, err := ports.Free(2 * n)
	if err != nil {
		t.Fatal(err)
	}
	return startAt(t, addrs, newServerNet(n, nil), newClientNet(machine{}), options)
}

// StartVirtual is like [Start] for a test that runs in a [testing/synctest] bubble. The cluster uses
// the bubble's clock and an in-memory network, so waiting for a timeout takes almost no real time.
// Connect with [Cluster.Client] or [Cluster.DialContext]. Outside a bubble it runs in real time.
func StartVirtual(t testing.TB, n int, options ...Option) *Cluster {
	t.Helper()
	var addrs []string
	for i := range 2 * n {
		addrs = append(addrs, "127.0.0.1:"+strconv.Itoa(virtualPort+i))
	}
	memory := memnet.New(memnet.Config{InstantDial: true})
	memory.SetPathDelay(memnet.Path{From: "clients", To: "clients"}, virtualDelay)
	front := memory.Host("clients")
	between, clients := newServerNet(n, memory), newClientNet(front)
	virtual := func(c *server.Config) {
		c.Clock, c.OpenLog = bubble.Clock{Start: time.Now()}, openUnsynced
		c.Listen, c.Pipe, c.ListenRaft = front.Listen, front.Pipe, between.host(int(c.ID)-1).Listen
	}
	return startAt(t, addrs, between, clients, append([]Option{virtual}, options...))
}

func openUnsynced(cfg consensus.Config, m consensus.Machine) (server.Log, error) {
	l, err := consensus.Open(cfg.WithFileSystem(nosync.New()), m)
	if err != nil {
		return nil, err
	}
	return l, nil
}

// startAt starts a cluster. addrs holds each server's client address followed by its Raft address.
func startAt(t testing.TB, addrs []string, between *serverNet, clients *clientNet, options []Option) *Cluster {
	t.Helper()
	n := len(addrs) / 2
	c := &Cluster{t: t, servers: make([]*server.Server, n), between: between, clients: clients}
	dir := t.TempDir()
	log := zerolog.New(zerolog.NewTestWriter(t)).Level(zerolog.WarnLevel)
	members, interrupt := map[uint64]string{}, make(chan struct{})
	for i := range n {
		id := uint64(i + 1)
		members[id] = addrs[2*i+1]
		c.configs = append(c.configs, server.Config{
			DataDir: filepath.Join(dir, strconv.Itoa(i+1)), ID: id, ClientAddr: addrs[2*i], RaftAddr: members[id], Log: &log, Members: members,
			Interrupt: interrupt, AllowAnonymous: true,
		})
	}
	for i := range c.configs {
		for _, o := range options {
			o(&c.configs[i])
		}
		config := &c.configs[i]
		c.between.index[config.RaftAddr] = i
		config.DialRaft = c.between.dialFrom(i)
		c.clients.addFront(config.ClientAddr)
		config.ClientAddr = "127.0.0.1:0"
	}
	t.Cleanup(c.stopAll)
	// On first start each server waits for its peers to respond, so start them concurrently.
	giveUp := sync.OnceFunc(func() { close(interrupt) })
	timeout := time.AfterFunc(readyTimeout, giveUp)
	errs := make([]error, n)
	var starting sync.WaitGroup
	for i := range n {
		starting.Go(func() {
			if errs[i] = c.start(i); errs[i] != nil {
				giveUp()
			}
		})
	}
	starting.Wait()
	timeout.Stop()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		c.WaitReady(i)
	}
	return c
}

// Len returns the number of servers, including stopped ones.
func (c *Cluster) Len() int { return len(c.servers) }

// Server returns server i, or nil if it is stopped. Clients must connect to [Cluster.Addrs], not to
// the server's own address.
//
// Unstable: not for applications; it may change in any release.
func (c *Cluster) Server(i int) *server.Server { return c.running(i) }

func (c *Cluster) running(i int) *server.Server {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.servers[i]
}

// all returns the servers by index, with nil for those that are stopped.
func (c *Cluster) all() []*server.Server {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.servers)
}

// Addrs returns the client addresses of all servers, including stopped ones. Faults affect only
// clients that use these addresses.
func (c *Cluster) Addrs() []string {
	var addrs []string
	for _, f := range c.clients.fronts {
		addrs = append(addrs, f.addr)
	}
	return addrs
}

// DialContext connects to an address of the cluster. A client of a cluster started with
// [StartVirtual] needs it as [client.Config].DialContext.
func (c *Cluster) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	return c.clients.host.Dial(ctx, network, addr)
}

// Client returns a client connected to the cluster. The change functions, if any, modify its
// configuration before it dials. The client ignores COX_NAMESPACE, and is closed when t ends.
func (c *Cluster) Client(t testing.TB, change ...func(*client.Config)) *client.Client {
	t.Helper()
	config := client.Config{Servers: c.Addrs(), Name: t.Name(), DialContext: c.DialContext}
	for _, f := range change {
		f(&config)
	}
	ctx, cancel := context.WithTimeout(context.Background(), readyTimeout)
	defer cancel()
	cl, err := client.Dial(clientenv.WithoutNamespace(ctx), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		// Lift all faults so that the client can close its session, but only when the whole test
		// has ended, not a subtest.
		if t == c.t {
			c.liftAll()
		}
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		_ = cl.Close(ctx) // the test may have closed it, expired it, or stopped the servers
	})
	return cl
}

// start starts server i and lets clients connect to it.
func (c *Cluster) start(i int) error {
	s, err := server.Start(c.configs[i])
	if err != nil {
		return err
	}
	c.mu.Lock()
	c.servers[i] = s
	c.mu.Unlock()
	// Reuse the ZooKeeper ports only on the in-memory network. A real port may be taken by the time
	// the server restarts.
	if config := &c.configs[i]; c.between.memory != nil {
		config.ZooKeeperAddr, config.ZooKeeper.SecureAddr = s.ZooKeeperAddr(), s.ZooKeeperSecureAddr()
	}
	return c.clients.fronts[i].open(s.ClientAddr())
}

// Stop stops server i, preserving its data. Its clients fail over to other servers. Stop does not
// transfer leadership; see [Cluster.Drain].
func (c *Cluster) Stop(i int) {
	c.t.Helper()
	front := c.clients.fronts[i]
	front.shut()
	if err := c.running(i).Close(); err != nil {
		c.t.Errorf("stopping server %d: %v", i+1, err)
	}
	c.clients.change(func() { front.paused = false })
	c.mu.Lock()
	c.servers[i] = nil
	c.mu.Unlock()
}

// Run restarts server i from its existing data after Stop, Drain or Kill, and waits until it is
// ready. It clears any Pause of the server but does not heal partitions.
func (c *Cluster) Run(i int) {
	c.t.Helper()
	c.between.revive(i)
	if err := c.start(i); err != nil {
		c.t.Fatal(err)
	}
	c.WaitReady(i)
}

// stopAll stops the servers and their proxies.
func (c *Cluster) stopAll() {
	for i, s := range c.all() {
		if s != nil {
			c.Stop(i)
		}
	}
	for _, f := range c.clients.fronts {
		f.cut()
	}
	c.clients.running.Wait()
}

// WaitReady waits until server i serves clients.
func (c *Cluster) WaitReady(i int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), readyTimeout)
	defer cancel()
	if err := c.running(i).Ready(ctx); err != nil {
		c.t.Fatalf("server %d is not ready: %v", i+1, err)
	}
}

// Leader waits until all running servers that can reach a majority agree on a leader, and returns
// the leader's index.
func (c *Cluster) Leader() int {
	c.t.Helper()
	return wait(c.t, func() (int, bool) {
		leader, servers := 0, c.all()
		for i, s := range servers {
			if s == nil || !c.reachesMajority(i) {
				continue
			}
			l := int(s.Status().Leader)
			if l == 0 || servers[l-1] == nil || !c.reachesMajority(l-1) || leader != 0 && l != leader {
				return 0, false
			}
			leader = l
		}
		return leader - 1, leader != 0
	})
}

// Agree waits until all running servers have the same zxid, cluster clock and digest.
func (c *Cluster) Agree() {
	c.t.Helper()
	wait(c.t, func() (struct{}, bool) {
		var first *server.Status
		for _, s := range c.all() {
			if s == nil {
				continue
			}
			st := s.Status()
			if first == nil {
				first = &st
			} else if st.Zxid != first.Zxid || st.ClockMS != first.ClockMS || st.Digest != first.Digest {
				return struct{}{}, false
			}
		}
		return struct{}{}, true
	})
}

// reachesMajority reports whether server i runs and reaches a majority of the servers.
func (c *Cluster) reachesMajority(i int) bool {
	running := make([]bool, c.Len())
	for j, s := range c.all() {
		running[j] = s != nil
	}
	return c.between.connected(i, running)
}

// wait polls ask until it reports true, and fails the test after readyTimeout.
func wait[T any](t testing.TB, ask func() (T, bool)) (answer T) {
	t.Helper()
	testkit.Within(t, readyTimeout, "the expected cluster state", func() (ok bool) { answer, ok = ask(); return ok })
	return answer
}
