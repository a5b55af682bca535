package server

import (
	"cmp"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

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
	if r := cmp.Or(cs.register(c), &rejection{code: wire.CodeOK}); r.code != want {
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
	for range 1 + evictedMax {
		registerFrom(t, cs, "::1", wire.CodeOK)
	}
	registerFrom(t, cs, "::1", wire.CodeBusy)
	cs.unregister(cs.all()[0])
	registerFrom(t, cs, "::1", wire.CodeOK)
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
	if cs.setUser(old, "app", 0) != nil || cs.setUser(next, "app", 0) == nil {
		t.Fatal("want exactly one connection admitted")
	}
	cs.bind(old, id)
	if r := cs.setUser(next, "app", id); r != nil {
		t.Fatalf("resuming the session: %s", r.detail)
	}
	cs.bind(next, id)
	if cs.unregister(old); cs.bound(id) != next {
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
