package server

import (
	"bytes"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/wire"
)

// logged is a log that a test reads while the server writes.
type logged struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logged) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logged) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

// TestWhoSpeaksAnotherProtocolIsToldWhereToGo: in that protocol if possible, and the log tells it once.
func TestWhoSpeaksAnotherProtocolIsToldWhereToGo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log logged
		s := startOne(t, func(c *Config) {
			l := zerolog.New(&log)
			c.Log = &l
		})
		for _, test := range []struct{ name, says, answer, logged string }{
			{"curl", "GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n", "HTTP/1.1 400 Bad Request\r\n", "speaks HTTP"},
			{"HTTP/2", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "--admin-addr", "speaks HTTP"},
			{"ruok", "ruok", "--admin-addr", "ZooKeeper's four-letter words"},
			{"ZooKeeper's client", "\x00\x00\x00\x2d" + strings.Repeat("\x00", 45), "", "ZooKeeper's protocol"},
			{"a server", "CXR\x01" + strings.Repeat("\x00", 12), "", "the Raft protocol"},
			{"TLS", "\x16\x03\x01\x02\x00\x01" + strings.Repeat("\x00", 30), "", "speaks TLS"},
		} {
			bubble.Step(t, test.name, func(t *testing.T) {
				for range 2 {
					p := connect(t, s)
					p.send([]byte(test.says))
					answer, _ := io.ReadAll(p.socket) // may end with a reset, since not all was read
					if !strings.Contains(string(answer), test.answer) || len(answer) == 0 {
						t.Errorf("answered %q, want %q", answer, test.answer)
					}
				}
				if n := log.count(test.logged); n != 1 {
					t.Errorf("the log has %d lines with %q, want 1", n, test.logged)
				}
			})
		}
	})
}

// TestOneSessionHasOneConnection: who sends a Hello once more, with the same attempt, on another connection has that one alone.
func TestOneSessionHasOneConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		first := open(t, s)
		again := wire.Hello{SessionID: first.welcome.SessionID, Password: first.welcome.Password, Attempt: 2}
		second, third := connect(t, s), connect(t, s)
		second.hello(again)
		first.want("goodbye SessionMoved", "closed")
		if w := third.hello(again); w.Code != wire.CodeOK {
			t.Fatalf("the same attempt again: %s: %s", w.Code.Name(), w.Detail)
		}
		second.want("goodbye SessionMoved", "closed")
		third.ask(wire.Request{Kind: wire.Ping})
		third.want("1 OK")
	})
}

// TestARefusedHelloLeavesTheSessionWhereItIs: a client that has seen more than the cluster has is not attached, and whoever has its
// session keeps it.
func TestARefusedHelloLeavesTheSessionWhereItIs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		p := open(t, s)
		w := connect(t, s).hello(wire.Hello{SessionID: p.welcome.SessionID, Password: p.welcome.Password, Attempt: 2, LastZxid: 1 << 40})
		if w.Code != wire.CodeZxidAhead {
			t.Errorf("told %s, want ZxidAhead", w.Code.Name())
		}
		p.ask(wire.Request{Kind: wire.Ping})
		p.want("1 OK")
	})
}
