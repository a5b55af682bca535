package server

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/internal/connlimit"
	"github.com/coxswain-io/coxswain/server/internal/etcdpeers"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

const excessMax, evictedMax = connlimit.ExcessMax, connlimit.SpareDescriptors

// testEnv returns an environment for testing a component without a server.
func testEnv(config Config) *env {
	if err := config.validate(); err != nil {
		panic(err)
	}
	return newEnv(config)
}

// idleSocket is a socket that only has an address and a read deadline.
type idleSocket struct {
	net.Conn
	ip       string
	deadline time.Time
}

func (s *idleSocket) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(s.ip)} }

func (s *idleSocket) SetReadDeadline(t time.Time) error {
	s.deadline = t
	return nil
}

func registerFrom(t *testing.T, cs *connections, ip string, want wire.Code) *conn {
	t.Helper()
	c := &conn{socket: &idleSocket{ip: ip}}
	r := cs.register(c)
	if r == nil {
		r = cs.checkExcess(c, 0)
		if r != nil {
			cs.unregister(c)
		}
	}
	if r := cmp.Or(r, &rejection{code: wire.CodeOK}); r.code != want {
		t.Fatalf("register = %s %q, want %s", r.code.Name(), r.detail, want.Name())
	}
	return c
}

func TestConnectionsEvictOldestWithoutHello(t *testing.T) {
	cs := newConnections(testEnv(Config{ConnectionsMax: 3}))
	add := func() *conn { return registerFrom(t, cs, "192.0.2.1", wire.CodeOK) }
	active, oldest, newer := add(), add(), add()
	cs.helloArrived(active)
	newest := add()
	cs.startHelloTimeout(oldest)
	if cs.helloArrived(oldest) || oldest.socket.(*idleSocket).deadline.After(time.Now()) {
		t.Error("the oldest idle connection was not interrupted")
	}
	if !cs.helloArrived(newer) || !cs.helloArrived(newest) {
		t.Error("a newer connection was evicted")
	}
	registerFrom(t, cs, "192.0.2.1", wire.CodeBusy)
	cs.unregister(oldest)
	if _, perAddress, _ := cs.usage(); perAddress != 3 || !slices.Equal(cs.all(), []endpoint{active, newer, newest}) {
		t.Errorf("%d connections, %d per address; want 3 in accept order", cs.count(), perAddress)
	}
}

func TestConnectionsBoundPendingEvictions(t *testing.T) {
	cs := newConnections(testEnv(Config{ConnectionsMax: 1}))
	idle := func() *rejection { return cs.register(&conn{socket: &idleSocket{ip: "::1"}}) }
	for i := range 1 + evictedMax {
		if r := idle(); r != nil {
			t.Fatalf("socket %d: %s", i, r.detail)
		}
	}
	if r := idle(); r == nil || r.code != wire.CodeBusy {
		t.Errorf("register without a spare descriptor = %+v, want Busy", r)
	}
	cs.unregister(cs.all()[0])
	if r := idle(); r != nil {
		t.Error(r.detail)
	}
}

func TestConnectionsLimitPerAddress(t *testing.T) {
	cs := newConnections(testEnv(Config{ConnectionsPerAddressMax: 1}))
	first := registerFrom(t, cs, "192.0.2.1", wire.CodeOK)
	registerFrom(t, cs, "192.0.2.1", wire.CodeBusy)
	cs.unregister(first)
	for _, ip := range []string{"192.0.2.1", "192.0.2.2", "::1", "::1"} {
		registerFrom(t, cs, ip, wire.CodeOK)
	}
}

func TestConnectionsResumeSessionAtUserLimit(t *testing.T) {
	const id = 7
	cs := newConnections(testEnv(Config{ConnectionsPerUserMax: 1}))
	old, next := registerFrom(t, cs, "::1", wire.CodeOK), registerFrom(t, cs, "::1", wire.CodeOK)
	if cs.setUser(old, "app", 0, false) != nil || cs.setUser(next, "app", 0, false) == nil {
		t.Fatal("want exactly one connection admitted")
	}
	cs.bind(old, id)
	if r := cs.setUser(next, "app", id, false); r != nil {
		t.Fatalf("resuming the session: %s", r.detail)
	}
	cs.bind(next, id)
	cs.unregister(old)
	if cs.bound(id) != next {
		t.Error("closing the old connection unbound its successor")
	}
	cs.unregister(next)
	if sessions, _, perUser := cs.usage(); sessions != 0 || perUser != 0 {
		t.Errorf("leaked %d sessions and %d user connections", sessions, perUser)
	}
}

func TestConnectionsRejectWhileUnavailable(t *testing.T) {
	cs := newConnections(testEnv(Config{}))
	cs.setStarting("waiting for server 2")
	registerFrom(t, cs, "::1", wire.CodeNoQuorum)
	cs.setStarting("")
	cs.setUnaudited(true)
	registerFrom(t, cs, "::1", wire.CodeBusy)
	cs.setUnaudited(false)
	registerFrom(t, cs, "::1", wire.CodeOK)
	cs.drain()
	registerFrom(t, cs, "::1", wire.CodeDraining)
	cs.unlessDraining(func() { t.Error("a task started while draining") })
}

// Sessions return faster than their previous connections close, with and without one.
func TestConnectionsBoundReturningSessions(t *testing.T) {
	const limit = 200
	for _, replaces := range []bool{false, true} {
		cs := newConnections(testEnv(Config{ConnectionsMax: limit}))
		for i := range limit {
			c := registerFrom(t, cs, "::1", wire.CodeOK)
			cs.helloArrived(c)
			if replaces {
				cs.bind(c, session.ID(i+1))
			}
		}
		returned := 0
		for id := session.ID(1); id <= limit; id++ {
			c := &conn{socket: &idleSocket{ip: "::1"}}
			if cs.register(c) == nil && cs.helloArrived(c) && cs.checkExcess(c, id) == nil {
				cs.bind(c, id)
				returned++
			}
		}
		want := excessMax
		if replaces {
			want = evictedMax
		}
		if returned != want || cs.count() > limit+evictedMax {
			t.Errorf("replaces %t: %d sessions returned, want %d; %d sockets are open", replaces, returned, want, cs.count())
		}
		for _, c := range cs.all() {
			cs.unregister(c)
		}
		if n := cs.slots.Len(connlimit.Excess, connlimit.Pending, connlimit.Evicted); n != 0 {
			t.Errorf("leaked %d excess or evicted connections", n)
		}
	}
}

func TestSessionReturnsAtEveryConnectionLimit(t *testing.T) {
	for name, limit := range map[string]func(*Config){
		"server":  func(c *Config) { c.ConnectionsMax = 1 },
		"address": func(c *Config) { c.ConnectionsPerAddressMax = 1 },
		"user":    func(c *Config) { c.ConnectionsPerUserMax = 1 },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "super")
			if err := os.WriteFile(file, []byte("root:rootpass\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			s := startOne(t, limit, func(c *Config) {
				c.SuperUserFile, c.AllowAnonymous = file, true
				listen := c.Listen
				c.Listen = func(network, addr string) (net.Listener, error) {
					l, err := listen(network, addr)
					return &from{l, slices.Repeat([]string{"192.0.2.1"}, 20)}, err
				}
			})
			try := func(h wire.Hello, want wire.Code, connections int) *peer {
				t.Helper()
				p := connect(t, s)
				if w := p.hello(h); w.Code != want {
					t.Fatalf("got %s %q, want %s", w.Code.Name(), w.Detail, want.Name())
				}
				testkit.Eventually(t, "the other connections are closed", func() bool { return s.conns.count() == connections })
				return p
			}
			fresh := wire.Hello{TimeoutMS: 60_000, User: "root", Secret: "rootpass"}
			holder := try(fresh, wire.CodeOK, 1)
			again := fresh
			again.SessionID = holder.welcome.SessionID
			try(again, wire.CodeSessionExpired, 1) // without its password
			holder.ask(wire.Request{Kind: wire.Ping})
			holder.want("1 OK")

			again.Password = holder.welcome.Password
			for range 3 { // the previous connection is half-open
				holder = try(again, wire.CodeOK, 1)
				try(fresh, wire.CodeBusy, 1)
			}

			holder.socket.Close()
			testkit.Eventually(t, "the connection is closed", func() bool { return s.conns.count() == 0 })
			try(fresh, wire.CodeOK, 1) // takes its place
			try(again, wire.CodeOK, 2)
			try(again, wire.CodeOK, 2)
			try(fresh, wire.CodeBusy, 2)
		})
	}
}

func TestSessionReturnsPastIdleSockets(t *testing.T) {
	for name, hello := range map[string]bool{"silent": false, "rejected but still open": true} {
		bubble.Run(t, name, func(t *testing.T) {
			s := startZooKeeper(t, func(c *Config) { c.ConnectionsMax = 1 })
			first := openJute(t, s)
			for range 2 * evictedMax {
				socket := dial(t, s, s.ZooKeeperAddr())
				if hello {
					if _, err := new(juteclient.Client).ConnectOn(unclosed{socket}); err == nil {
						t.Fatal("a new session was admitted")
					}
				}
				synctest.Wait()
			}
			next := &juteclient.Client{Session: first.Session, Password: first.Password}
			reconnect(t, s, next)
			do(t, next, jute.Request{Op: jute.OpExists, Path: "/"}, jute.CodeOK)
		})
	}
}

// Many more clients connect during each handshake than there are excess slots.
func TestConnectionsAdmitSessionsDuringStorm(t *testing.T) {
	for name, free := range map[string]int{"at the limit": 0, "just below it": 3} {
		bubble.Run(t, name, func(t *testing.T) {
			const limit, perHandshake = 200, 100
			cs := newConnections(testEnv(Config{ConnectionsMax: limit}))
			for range limit - free {
				cs.helloArrived(registerFrom(t, cs, "::1", wire.CodeOK))
			}
			var storm []*conn
			admitted := 0
			for i := range 3 * perHandshake {
				storm = append(storm, &conn{socket: &idleSocket{ip: "::1"}})
				cs.register(storm[i])
				for _, c := range storm {
					if e := cs.entries[c]; e != nil && e.slot.State() == connlimit.Evicted {
						cs.unregister(c)
					}
				}
				if i < perHandshake {
					continue
				}
				c := storm[i-perHandshake]
				if cs.entries[c] != nil && cs.helloArrived(c) && cs.checkExcess(c, session.ID(i)) == nil {
					admitted++
				}
			}
			if admitted < excessMax/2 {
				t.Errorf("%d sessions were admitted, want at least %d", admitted, excessMax/2)
			}
		})
	}
}

// unclosed is a socket that its client leaks.
type unclosed struct{ net.Conn }

func (unclosed) Close() error { return nil }

func TestConnectionsEvictExcessWithoutRefundingItsAddress(t *testing.T) {
	cs := newConnections(testEnv(Config{ConnectionsPerAddressMax: 1}))
	registerFrom(t, cs, "192.0.2.1", wire.CodeOK)
	for range excessMax {
		cs.register(&conn{socket: &idleSocket{ip: "192.0.2.1"}})
	}
	if cs.helloArrived(cs.all()[excessMax/2]) {
		t.Error("the middle excess connection was not evicted")
	}
	for _, c := range cs.all()[1:] {
		cs.unregister(c)
	}
	admitted, undecided := cs.slots.Len(connlimit.Handshaking, connlimit.Admitted), cs.slots.Len(connlimit.Excess)
	if _, perAddress, _ := cs.usage(); perAddress != 1 || admitted != 1 || undecided != 0 {
		t.Errorf("%d per address, %d admitted, %d undecided; want 1, 1, 0", perAddress, admitted, undecided)
	}
}

func TestSessionReturnsToOverloadedServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, func(c *Config) { c.RequestsInFlightMax = 100 })
		p := open(t, s)
		p.hangUp(s)
		s.work.Add(80, 0)
		defer s.work.Add(-80, 0)
		if w := connect(t, s).hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1}); w.Code != wire.CodeBusy {
			t.Errorf("a new session got %s", w.Code.Name())
		}
		if _, w := p.resume(s); w.Code != wire.CodeOK {
			t.Errorf("the returning session got %s %q", w.Code.Name(), w.Detail)
		}
	})
}

func TestZooKeeperSessionReplacesItsConnectionAtTheLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t, func(c *Config) { c.ConnectionsMax = 1 })
		first := openJute(t, s)
		next := &juteclient.Client{Session: first.Session, Password: first.Password}
		reconnect(t, s, next)
		do(t, next, jute.Request{Op: jute.OpExists, Path: "/"}, jute.CodeOK)
		if _, err := new(juteclient.Client).ConnectOn(dial(t, s, s.ZooKeeperAddr())); err == nil {
			t.Error("a new session was admitted")
		}
	})
}

// New clients fill the server while all lock holders are away.
func TestHoldersReturnToAServerThatFilledUp(t *testing.T) {
	const limit = connectionsMin + 16
	for name, files := range map[string]uint64{"spare descriptors": 10_000, "none": descriptorsReserved + limit} {
		bubble.Run(t, name, func(t *testing.T) {
			s := startOne(t, func(c *Config) {
				c.ConnectionsMax, c.openFiles = limit, func() (uint64, error) { return files, nil }
			})
			var holders []*peer
			for i := range limit {
				holders = append(holders, open(t, s))
				holders[i].done(createEphemeral(fmt.Sprint("/lock", i)))
			}
			for _, p := range holders {
				p.hangUp(s)
			}
			for range limit {
				open(t, s)
			}
			for i, p := range holders {
				if _, w := p.resume(s); w.Code != wire.CodeOK {
					t.Fatalf("holder %d got %s %q", i, w.Code.Name(), w.Detail)
				}
			}
			synctest.Wait()
			if n, want := s.conns.count(), min(2*limit, int(files)-descriptorsReserved+excessMax); n != want {
				t.Errorf("%d connections are open, want %d", n, want)
			}
			if w := connect(t, s).hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1}); w.Code != wire.CodeBusy {
				t.Errorf("a new session got %s", w.Code.Name())
			}
		})
	}
}

// etcdSocket is an etcd connection that only has a socket.
type etcdSocket struct {
	endpoint
	socket net.Conn
}

func (s *etcdSocket) netConn() net.Conn { return s.socket }

func TestNewEtcdClientsCannotTakeTheSlotsOfHolders(t *testing.T) {
	const limit, left = 100, 5
	cs := newConnections(testEnv(Config{ConnectionsMax: limit}))
	withDescriptors := *cs.limits.Load()
	withDescriptors.descriptors = 10 * limit
	cs.limits.Store(&withDescriptors)
	cs.etcdPeers.Count(netip.MustParseAddr("127.0.0.1"), etcdpeers.Peer{ClosedRenewers: left})
	for range 3 * limit {
		if c := (&etcdSocket{socket: &idleSocket{ip: "127.0.0.1"}}); cs.register(c) == nil {
			cs.helloArrived(c)
		}
	}
	if want := connlimit.Returning.Allowance(limit) + left; cs.count() != want {
		t.Errorf("%d etcd connections were admitted, want %d", cs.count(), want)
	}
	for id := range session.ID(limit - left) {
		c := &conn{socket: &idleSocket{ip: "127.0.0.1"}, returningHolder: true}
		if cs.register(c) != nil || !cs.helloArrived(c) || cs.checkExcess(c, id+1) != nil || cs.usesSpareDescriptor(c) {
			t.Fatalf("holder %d was not admitted", id)
		}
	}
}
