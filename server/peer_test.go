package server

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// peer is a client that says exactly what the test wants, right or wrong.
type peer struct {
	t       testing.TB
	socket  net.Conn
	frames  *wire.FrameReader
	welcome wire.Welcome
	xid     wire.Xid
	seq     session.Seq
}

// dial connects to addr on the network of s, and closes the connection when the test ends.
func dial(t testing.TB, s *Server, addr string) net.Conn {
	t.Helper()
	connect := s.config.DialRaft
	if connect == nil {
		connect = new(net.Dialer).DialContext
	}
	socket, err := connect(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	return socket
}

func connect(t testing.TB, s *Server) *peer {
	t.Helper()
	socket := dial(t, s, s.ClientAddr())
	if err := socket.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	return &peer{t: t, socket: socket, frames: wire.NewFrameReader(socket, wire.FrameMax)}
}

// hello sends a Hello and returns the Welcome.
func (p *peer) hello(h wire.Hello) wire.Welcome {
	p.t.Helper()
	h.Version = cmp.Or(h.Version, wire.ProtocolVersion)
	p.send(wire.AppendHello(nil, &h))
	body, err := p.frames.Next()
	if err != nil {
		p.t.Fatal(err)
	}
	if p.welcome, err = wire.DecodeWelcome(body); err != nil {
		p.t.Fatal(err)
	}
	return p.welcome
}

// open connects and opens a session.
func open(t testing.TB, s *Server) *peer {
	t.Helper()
	p := connect(t, s)
	if w := p.hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1}); w.Code != wire.CodeOK {
		t.Fatalf("the session was not opened: %v %s", w.Code, w.Detail)
	}
	return p
}

func (p *peer) send(b []byte) {
	p.t.Helper()
	if _, err := p.socket.Write(b); err != nil {
		p.t.Fatal(err)
	}
}

// ask sends a request, numbered if it is a write.
func (p *peer) ask(r wire.Request) {
	p.t.Helper()
	p.xid++
	r.Xid = p.xid
	if r.Kind.Write() {
		p.seq++
		r.Seq, r.Ack = p.seq, p.seq-1
	}
	p.send(wire.AppendRequest(nil, &r))
}

// next returns the next frame from the server, as a line.
func (p *peer) next() string {
	p.t.Helper()
	body, err := p.frames.Next()
	if err != nil {
		return "closed"
	}
	f, err := wire.DecodeServerFrame(body)
	if err != nil {
		p.t.Fatal(err)
	}
	switch f.Kind {
	case wire.Age:
		return "age"
	case wire.EventFrame:
		return fmt.Sprintf("event %v %s", f.Event.Type, f.Event.Path)
	case wire.Goodbye:
		p.t.Log("goodbye:", f.Detail)
		return fmt.Sprintf("goodbye %s", f.Code.Name())
	}
	if f.Code != wire.CodeOK {
		failure, err := wire.DecodeFailure(f.Result)
		if err != nil {
			p.t.Fatal(err)
		}
		return strings.TrimSpace(fmt.Sprintf("%d %s %s", f.Xid, f.Code.Name(), failure.Path))
	}
	return fmt.Sprintf("%d OK", f.Xid)
}

func (p *peer) want(lines ...string) {
	p.t.Helper()
	for _, want := range lines {
		if got := p.next(); got != want {
			p.t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func create(path string, data ...byte) wire.Request {
	return wire.Request{Kind: wire.Create, Ops: []znode.Op{{Kind: znode.OpCreate, Path: path, Data: data}}}
}

func set(path string) wire.Request {
	return wire.Request{Kind: wire.Set, Ops: []znode.Op{{Kind: znode.OpSet, Path: path}}}
}

func get(path string, level wire.Level, watch bool) wire.Request {
	return wire.Request{Kind: wire.Get, Path: path, Level: level, Watch: watch}
}
