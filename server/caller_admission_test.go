package server

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var farAddr = &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 4711}

// farListener makes its clients appear to connect from farAddr.
type farListener struct{ net.Listener }

type farConn struct{ net.Conn }

func (farConn) RemoteAddr() net.Addr { return farAddr }

func (l farListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return farConn{c}, err
}

// withFarClients leaves the listen addresses on loopback, so the server accepts any change of mode.
// That stands in for a change made through another server.
func withFarClients(c *Config) {
	listen := c.Listen
	c.Listen = func(network, addr string) (net.Listener, error) {
		l, err := listen(network, addr)
		return farListener{l}, err
	}
}

func withoutAnonymous(c *Config) { c.AllowAnonymous = false }
func withPublicHTTP(c *Config)   { c.HTTPAddr = "[::]:7184" }

func setMode(data string) wire.Request {
	r := set(access.Root)
	r.Ops[0].Data = []byte(data)
	return r
}

func wantWriteError(t *testing.T, p *peer, r wire.Request, code string) {
	t.Helper()
	p.ask(r)
	if got := p.next(); !strings.Contains(got, code) {
		t.Errorf("%v %s: got %q, want %s", r.Ops[0].Kind, r.Ops[0].Path, got, code)
	}
}

func TestNewClusterWithSuperUserRequiresLogins(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithUsers(t)
		if s.Status().LoginRequired {
			t.Error("a new cluster requires logins despite AllowAnonymous")
		}
		s = startOne(t, withSuperUser(t), withoutAnonymous, withPublicHTTP)
		if _, w := loginAs(t, s, "", ""); w.Code != wire.CodeAuthFailed {
			t.Errorf("anonymous login: %v", w.Code)
		}
	})
}

func TestOpenedClusterRejectsAnonymousClientsBeyondLoopback(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSuperUser(t), withoutAnonymous, withZooKeeper, withFarClients)
		createAll(t, s, "/app", "")
		root, _ := loginAs(t, s, "root", "first")
		zk := openJute(t, s) // connected before the changes
		authenticate(t, zk, "made:up")
		socket, _ := net.Pipe()
		defer socket.Close()
		etcd := (&etcdConn{Conn: farConn{socket}, backend: &s.backend, server: &s.etcd}).newClient()
		defer etcd.close()
		if err := etcd.start(login.Attempt{}, budget.Connect); err != nil {
			t.Fatal(err)
		}
		user := create(access.UserRoot + "/ann")
		user.Ops[0].Flags = znode.CreateParents
		remove := wire.Request{Kind: wire.Multi, Ops: []znode.Op{{Kind: znode.OpDeleteTree, Path: access.UserRoot}}}
		for _, change := range []wire.Request{setMode(access.NotRequired), user, remove, setMode(access.Required)} {
			root.done(change)
			if _, w := loginAs(t, s, "", ""); w.Code != wire.CodeAuthFailed {
				t.Errorf("native login: %v", w.Code)
			}
			if err := s.CheckStaleLogin(farAddr, nil, "", ""); !errors.Is(err, wire.CodeAuthFailed) {
				t.Errorf("gateway login: %v", err)
			}
			do(t, zk, jute.Request{Op: jute.OpGetData, Path: "/app"}, jute.CodeNoAuth)
			do(t, zk, jute.Request{Op: jute.OpDelete, Path: "/app", Version: -1}, jute.CodeNoAuth)
			if _, _, _, err := etcd.Usage(); err == nil || !etcd.LockedOut() {
				t.Errorf("etcd: read error %v, locked out %t", err, etcd.LockedOut())
			}
		}
		authenticate(t, zk, "root:first")
		do(t, zk, jute.Request{Op: jute.OpDelete, Path: "/app", Version: -1}, jute.CodeOK)
	})
}

func TestCertifiedClientLosesAccessWhenOpenClusterGainsUsers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSuperUser(t), withoutAnonymous)
		root, _ := loginAs(t, s, "root", "first")
		root.done(setMode(access.NotRequired))
		certificate := &x509.Certificate{Subject: pkix.Name{CommonName: "viewer"}, NotAfter: time.Now().Add(time.Hour)}
		socket, err := s.Connect(farAddr, certificate)
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		p := &peer{t: t, socket: socket, frames: wire.NewFrameReader(socket, wire.FrameMax)}
		if w := p.hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1}); w.Code != wire.CodeOK {
			t.Fatal(w.Code, w.Detail)
		}
		p.done(create("/app"))

		createAll(t, s, access.UserRoot+"/viewer", "")
		wantWriteError(t, p, set("/app"), "NoAuth")
		p.ask(get("/app", wire.Session, false))
		p.want("3 NoAuth /app")
		if err := s.CheckLogin(farAddr, certificate, "", ""); !errors.Is(err, wire.CodeAuthFailed) {
			t.Errorf("login as a user: %v", err)
		}
	})
}

func TestServerRejectsImplicitOrUnservableOpening(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSuperUser(t), withoutAnonymous, withZooKeeper, withPublicHTTP)
		root, _ := loginAs(t, s, "root", "first")
		for _, op := range []znode.Op{
			{Kind: znode.OpDelete, Path: access.Root},
			{Kind: znode.OpDeleteTree, Path: access.Root},
			{Kind: znode.OpDeleteTree, Path: access.ReservedRoot},
			{Kind: znode.OpMoveTree, Path: access.Root, To: "/moved"},
			{Kind: znode.OpSet, Path: access.Root},
			{Kind: znode.OpSet, Path: access.Root, Data: []byte(access.NotRequired)},
		} {
			wantWriteError(t, root, wire.Request{Kind: wire.Multi, Ops: []znode.Op{op}}, "BadArguments")
		}
		zk := openJute(t, s)
		authenticate(t, zk, "root:first")
		do(t, zk, jute.Request{Op: jute.OpDelete, Path: access.Root, Version: -1}, jute.CodeBadArguments)
		if !s.Status().LoginRequired {
			t.Error("the cluster is open")
		}
	})
}

func TestServerRejectsFirstUserOfExposedOpenCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		if err := startIn(t, dir).Close(); err != nil { // creates an open cluster
			t.Fatal(err)
		}
		s := startIn(t, dir, withSuperUser(t), withoutAnonymous, func(c *Config) { c.ConsoleAddr = "[::]:7183" })
		root, _ := loginAs(t, s, "root", "first")
		user := create(access.UserRoot + "/ann")
		user.Ops[0].Flags = znode.CreateParents
		wantWriteError(t, root, user, "BadArguments")
		createAll(t, s, access.Root, access.Required)
		root.done(user)
	})
}

func TestServerRefusesToServeOpenClusterBeyondLoopback(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		if err := startIn(t, dir).Close(); err != nil {
			t.Fatal(err)
		}
		s := launchIn(t, dir, withSuperUser(t), withoutAnonymous, withPublicHTTP)
		if err := s.Ready(t.Context()); !errors.Is(err, ErrAnonymousNotAllowed) || s.IsReady() {
			t.Errorf("Ready() = %v, IsReady() = %t", err, s.IsReady())
		}
		// Clients must get an error that makes them try another server.
		if err := s.CheckLogin(farAddr, nil, "", ""); !errors.Is(err, wire.CodeNoQuorum) {
			t.Errorf("login: %v", err)
		}
	})
}
