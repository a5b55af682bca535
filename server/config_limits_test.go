package server

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// refusal returns the code and the detail of the next reply.
func (p *peer) refusal() (wire.Code, string) {
	p.t.Helper()
	body, err := p.frames.Next()
	if err != nil {
		p.t.Fatal(err)
	}
	f, err := wire.DecodeServerFrame(body)
	if err != nil {
		p.t.Fatal(err)
	}
	failure := wire.Failure{}
	if f.Code != wire.CodeOK {
		if failure, err = wire.DecodeFailure(f.Result); err != nil {
			p.t.Fatal(err)
		}
	}
	return f.Code, failure.Detail
}

// TestOverloadShedsConnectionsThenWrites: with more and more work in flight, clients first get one answer after the other, then new ones are
// turned away, and then writes are refused. Connections stay, and heartbeats are answered all the time.
func TestOverloadShedsConnectionsThenWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _, slow := startSlow(t, func(c *Config) { c.RequestsInFlightMax = 8 })
		var peers []*peer
		for range 10 {
			peers = append(peers, open(t, s))
		}
		idle := open(t, s)
		inFlight := func(n int64) {
			t.Helper()
			testkit.Eventually(t, fmt.Sprintf("%d requests in flight", n), func() bool { now, _ := s.work.InFlight(); return now == n })
		}
		<-slow.gate // from now on nothing is committed
		for i := range 10 {
			peers[0].ask(create(fmt.Sprintf("/pipelined-%d", i)))
		}
		inFlight(4) // half of the limit: the others wait in the socket
		for i, p := range peers[1:3] {
			p.ask(create(fmt.Sprintf("/single-%d", i)))
			inFlight(int64(5 + i))
		}
		w := connect(t, s).hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1})
		if want := "the server has 6 requests in flight, and its limit is 8 (--max-requests-in-flight); try another server"; w.Code != wire.CodeBusy || w.Detail != want {
			t.Errorf("a new client got %v, %q", w.Code, w.Detail)
		}
		peers[3].ask(create("/a"))
		inFlight(7)
		peers[4].ask(create("/b"))
		inFlight(8)
		peers[5].ask(create("/refused"))
		inFlight(9)
		peers[6].ask(wire.Request{Kind: wire.Delete, Ops: []znode.Op{{Kind: znode.OpDelete, Path: "/pipelined-0"}}}) // frees something
		inFlight(10)
		for range 3 {
			idle.ask(wire.Request{Kind: wire.Ping})
			idle.want(fmt.Sprintf("%d OK", idle.xid))
		}
		peers[7].ask(get("/", wire.Session, false))
		peers[7].want("1 OK")

		slow.gate <- struct{}{}
		code, detail := peers[5].refusal()
		if want := "the server has 8 requests in flight, and its limit is 8 (--max-requests-in-flight); retry the write later"; code != wire.CodeThrottled || detail != want {
			t.Errorf("the write was answered %v, %q", code, detail)
		}
		for i := range 10 {
			peers[0].want(fmt.Sprintf("%d OK", i+1))
		}
		inFlight(0)
		peers[5].ask(create("/refused")) // on the same connection, with the next number
		peers[5].want("2 OK")
		open(t, s)
	})
}

// TestFlood: clients that write as fast as they can, many more than the server works for at once, do not cost another one its session.
func TestFlood(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const round = 50 * time.Millisecond // writes are in flight at all times
		s, _ := startSlowLog(t, round, func(c *Config) { c.RequestsInFlightMax, c.BytesInFlightMax = 16, 1<<20 })
		var floods []*peer
		for range 40 {
			floods = append(floods, open(t, s))
		}
		const timeoutMS = 1000
		quiet := connect(t, s)
		if w := quiet.hello(wire.Hello{TimeoutMS: timeoutMS, Attempt: 1}); w.Code != wire.CodeOK {
			t.Fatal(w.Detail)
		}
		started := time.Now()
		var flood sync.WaitGroup
		answered, throttled := make([]int, len(floods)), make([]int, len(floods))
		stop := make(chan struct{})
		for i, p := range floods {
			flood.Go(func() {
				const window = 20
				for {
					for range window {
						p.ask(create(fmt.Sprintf("/%d-%d", i, p.seq), make([]byte, 1000)...))
					}
					for range window {
						switch got := p.next(); {
						case strings.HasSuffix(got, " OK"):
							answered[i]++
						case strings.HasSuffix(got, " Throttled"):
							throttled[i]++
						default:
							t.Errorf("a flooding client got %q", got)
							return
						}
					}
					select {
					case <-stop:
						return
					case <-time.After(round):
					}
				}
			})
		}
		var slowest time.Duration
		for time.Since(started) < 2*timeoutMS*time.Millisecond {
			sent := time.Now()
			quiet.ask(wire.Request{Kind: wire.Ping})
			quiet.want(fmt.Sprintf("%d OK", quiet.xid))
			slowest = max(slowest, time.Since(sent))
		}
		close(stop)
		flood.Wait()
		quiet.ask(create("/quiet"))
		quiet.want(fmt.Sprintf("%d OK", quiet.xid))
		writes, refused := 0, 0
		for i := range floods {
			writes, refused = writes+answered[i], refused+throttled[i]
		}
		t.Logf("%d writes were applied, %d refused; the slowest of %d heartbeats took %v", writes, refused, quiet.xid-1, slowest)
		if writes == 0 || refused == 0 {
			t.Error("the server was not overloaded, or did nothing else")
		}
		if requests, bytes := s.work.InFlight(); requests != 0 || bytes != 0 {
			t.Errorf("%d requests and %d bytes are left", requests, bytes)
		}
	})
}

// from gives the connections of a listener another remote address, one after the other from addrs.
type from struct {
	net.Listener
	addrs []string
}

type fromConn struct {
	net.Conn
	addr net.Addr
}

func (c fromConn) RemoteAddr() net.Addr { return c.addr }

func (l *from) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	ip := net.ParseIP(l.addrs[0])
	l.addrs = l.addrs[1:]
	return fromConn{c, &net.TCPAddr{IP: ip, Port: 1}}, nil
}

func TestConnectionsPerAddress(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const a, b = "192.0.2.1", "2001:db8::1"
		s := startOne(t, func(c *Config) {
			c.ConnectionsPerAddressMax, c.AllowAnonymous = 2, true
			listen := c.Listen
			c.Listen = func(network, addr string) (net.Listener, error) {
				l, err := listen(network, addr)
				return &from{l, []string{a, a, a, b, "127.0.0.1", "127.0.0.1", "127.0.0.1", a}}, err
			}
		})
		first := open(t, s)
		open(t, s)
		w := connect(t, s).hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1})
		if want := "the server has 2 connections from 192.0.2.1, and its limit is 2 (--max-connections-per-address); try another server"; w.Code != wire.CodeBusy || w.Detail != want {
			t.Errorf("the third of two connections got %v, %q", w.Code, w.Detail)
		}
		for range 4 { // another address, and this machine itself
			open(t, s)
		}
		if most := s.Status().ConnectionsPerAddress; most != 2 {
			t.Errorf("%d connections per address", most)
		}
		first.socket.Close()
		testkit.Eventually(t, "the connection is forgotten", func() bool { return s.conns.count() == 5 })
		open(t, s)
	})
}

func TestConnectionsAndSessionsPerUser(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "super")
		if err := os.WriteFile(file, []byte("root:rootpass\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		s := startOne(t, func(c *Config) {
			c.SuperUserFile, c.AllowAnonymous, c.ConnectionsPerUserMax, c.SessionsPerUserMax = file, true, 2, 3
		})
		login := wire.Hello{TimeoutMS: 60_000, Attempt: 1, User: "root", Secret: "rootpass"}
		try := func(h wire.Hello, code wire.Code, detail string) *peer {
			t.Helper()
			p := connect(t, s)
			if w := p.hello(h); w.Code != code || w.Detail != detail {
				t.Errorf("got %v, %q; want %v, %q", w.Code, w.Detail, code, detail)
			}
			return p
		}
		first := try(login, wire.CodeOK, "")
		try(login, wire.CodeOK, "")
		try(login, wire.CodeBusy, "user root has 2 connections to this server, and its limit is 2 (--max-connections-per-user); try another server")
		open(t, s) // nobody has no limit

		// A client that comes back before the server has noticed that its connection is gone takes its own place.
		again := login
		again.SessionID, again.Password, again.Attempt = first.welcome.SessionID, first.welcome.Password, 2
		try(again, wire.CodeOK, "").socket.Close()
		testkit.Eventually(t, "one connection is left", func() bool { return s.Status().ConnectionsPerUser == 1 })
		try(login, wire.CodeOK, "").socket.Close()
		testkit.Eventually(t, "one connection is left", func() bool { return s.Status().ConnectionsPerUser == 1 })
		try(login, wire.CodeTooMany, "user root has 3 sessions in the cluster, and the limit is 3 (--max-sessions-per-user): close one first")
	})
}

func TestWatchesOfAllConnections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, func(c *Config) { c.WatchesMax = 3 })
		p, q := open(t, s), open(t, s)
		p.ask(get("/", wire.Session, true))
		p.want("1 OK")
		p.ask(wire.Request{Kind: wire.AddWatches, WatchList: []wire.WatchSpec{{ID: 1, Mode: wire.Recursive, Path: "/a", FromNow: true}, {ID: 2, Mode: wire.Recursive, Path: "/b", FromNow: true}}})
		p.want("2 OK")
		for _, r := range []wire.Request{
			get("/", wire.Session, true),
			{Kind: wire.AddWatches, WatchList: []wire.WatchSpec{{ID: 1, Mode: wire.Recursive, Path: "/a", FromNow: true}}},
			{Kind: wire.SetWatches, ExistPaths: []string{"/x", "/y"}},
		} {
			q.ask(r)
			if code, detail := q.refusal(); code != wire.CodeTooMany || detail != "the server has 3 watches in total, and its limit is 3 (--max-watches): remove some, or use another server" {
				t.Errorf("%v was answered %v, %q", r.Kind, code, detail)
			}
		}
		p.socket.Close()
		testkit.Eventually(t, "the watches are gone", func() bool { return s.Status().Watches == 0 })
		q.ask(get("/", wire.Session, true))
		q.want("4 OK")
		var metrics strings.Builder
		s.WriteMetrics(&metrics)
		if want := `coxswain_refused_total{limit="watches"} 3`; !strings.Contains(metrics.String(), want) {
			t.Errorf("the metrics lack %s", want)
		}
	})
}

// TestLimitsChangeWhileAServerRuns: those who are connected stay, and wrong limits change nothing.
func TestLimitsChangeWhileAServerRuns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, func(c *Config) { c.ConnectionsMax = 2 })
		open(t, s)
		another := func() wire.Code { return connect(t, s).hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1}).Code }
		if err := s.SetLimits(Config{ConnectionsMax: 1}); err != nil || another() != wire.CodeBusy {
			t.Errorf("a second connection beside the only one (%v)", err)
		}
		if err := s.SetLimits(Config{ConnectionsMax: -1}); err == nil || another() != wire.CodeBusy {
			t.Errorf("a wrong limit has an effect (%v)", err)
		}
		if err := s.SetLimits(Config{ConnectionsMax: 2}); err != nil || another() != wire.CodeOK {
			t.Errorf("a second connection of two is refused (%v)", err)
		}
		if err := s.SetLimits(Config{RequestsInFlightMax: 5}); err != nil || s.limits.Load().ConnectionsMax < connectionsMin {
			t.Errorf("a limit that is not given has no default: %v", err)
		}
	})
}
