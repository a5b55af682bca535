package conn

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

// answering listens on a port and closes each connection after it has said something.
func answering(t *testing.T, answer string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	t.Cleanup(func() { _ = l.Close(); <-ended })
	go func() {
		defer close(ended)
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = nc.Read(make([]byte, 1<<10))
			_, _ = nc.Write([]byte(answer))
			_ = nc.Close()
		}
	}()
	return l.Addr().String()
}

// If another service listens on the port, the error names it as far as its answer shows.
func TestWrongPortIsExplained(t *testing.T) {
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	for _, other := range []struct{ name, addr, want string }{
		{"admin port", web.Listener.Addr().String(), "speaks HTTP: is it the HTTP or admin port? cox and Go clients connect to --client-addr"},
		{"raft port", answering(t, ""), "EOF: is it the raft port, the ZooKeeper port, or another service? Clients connect to --client-addr"},
		{"TLS", answering(t, "\x15\x03\x01\x00\x02\x02\x28"), "expects TLS"},
	} {
		t.Run(other.name, func(t *testing.T) {
			deadline := time.Now().Add(30 * time.Second)
			for {
				nc, err := net.Dial("tcp", other.addr)
				if err != nil {
					t.Fatal(err)
				}
				_, _, err = Handshake(nc, &wire.Hello{Version: wire.ProtocolVersion}, 300*time.Millisecond)
				_ = nc.Close()
				if err != nil && strings.Contains(err.Error(), other.want) {
					return
				}
				if time.Now().After(deadline) { // the machine may be too busy for an answer in time, but not so often
					t.Fatalf("got %v", err)
				}
			}
		})
	}
}

// A server that rejects a client closes the connection at once. The client must get the reason all the same.
func TestWelcomeOfARejectionIsReturned(t *testing.T) {
	near, far := net.Pipe()
	gone := make(chan struct{})
	go func() {
		defer close(gone)
		_, _ = wire.NewFrameReader(far, wire.HelloFrameMax).Next()
		_, _ = far.Write(wire.AppendWelcome(nil, &wire.Welcome{Code: wire.CodeSessionExpired}))
		_ = far.Close()
	}()
	_, welcome, err := Handshake(closing{near, gone}, &wire.Hello{Version: wire.ProtocolVersion, SessionID: 1}, time.Minute)
	if err != nil || welcome.Code != wire.CodeSessionExpired {
		t.Errorf("got %+v, %v", welcome, err)
	}
}

// closing is a connection whose other end is closed before the deadline is changed a second time.
type closing struct {
	net.Conn
	gone <-chan struct{}
}

func (c closing) SetDeadline(at time.Time) error {
	if at.IsZero() {
		<-c.gone
	}
	return c.Conn.SetDeadline(at)
}
