package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client/internal/conn"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/wire"
)

func TestDialErrorNamesEveryServerAndItsReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("refuses:1", "silent:1", "garbles:1", "behind:1", "hangs-up:1")
		s.script(func() {
			s.onDial = func(addr string) error {
				switch addr {
				case "refuses:1":
					return &net.OpError{Op: "dial", Net: "tcp", Err: errRefused}
				case "silent:1":
					return context.DeadlineExceeded
				}
				return nil
			}
			s.onHello = func(addr string, h *wire.Hello) answer {
				if addr == "hangs-up:1" {
					return hangUp
				}
				h.LastZxid = 0
				if addr == "behind:1" {
					h.LastZxid = s.zxid + 1
				} else {
					h.Version = 99
				}
				return proceed
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		c, err := Dial(ctx, s.config())
		if c != nil || !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, errRefused) || !errors.Is(err, wire.CodeZxidAhead) {
			t.Fatalf("got %v, %v", c, err)
		}
		for _, part := range []string{
			"dial: context deadline exceeded (session connecting: no usable server: ",
			"refuses:1: connection refused", "silent:1: timed out", "garbles:1: version mismatch",
			"behind:1: zxid ahead", "hangs-up:1: waiting for the welcome: EOF",
		} {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("%q is not in\n%v", part, err)
			}
		}
		if strings.Contains(err.Error(), "\n") {
			t.Errorf("more than one line:\n%v", err)
		}
	})
}

func TestCallsSayWhyNoServerIsReached(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		s.script(func() { s.onDial = func(string) error { return errRefused } })
		s.cut()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := c.Get(ctx, "/a")
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, errRefused) ||
			err.Error() != "get /a: context deadline exceeded (session suspended: "+c.Err().Error()+")" {
			t.Errorf("got %v", err)
		}
		for _, part := range []string{"one:1: connection refused", "two:1: connection refused"} {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("%q is not in %v", part, err)
			}
		}
	})
}

func TestNamesAreResolvedAtEachDialAndEveryAddressIsTried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("10.0.0.1:7181", "10.0.0.2:7181", "10.0.0.3:7181")
		cfg := s.config()
		cfg.Servers = []string{"cox.example:7181"}
		cfg, err := cfg.validate()
		if err != nil {
			t.Fatal(err)
		}
		d := conn.NewDialer(cfg.Servers, cfg.DialContext)
		answers := [][]string{nil, {"10.0.0.1", "10.0.0.2"}, {"10.0.0.3"}}
		lookups := 0
		d.Lookup = func(_ context.Context, host string) ([]string, error) {
			if host != "cox.example" {
				t.Errorf("%q is looked up", host)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			now := answers[min(lookups, len(answers)-1)]
			lookups++
			if now == nil {
				return nil, &net.DNSError{Err: "no such host", Name: host}
			}
			return now, nil
		}
		s.script(func() {
			s.onDial = func(addr string) error {
				if addr != "10.0.0.3:7181" {
					return errRefused
				}
				return nil
			}
		})
		c, err := dial(t.Context(), cfg, d)
		if err != nil {
			t.Fatal(err)
		}
		dialed := slices.Clone(s.dialed)
		slices.Sort(dialed)
		if want := []string{"10.0.0.1:7181", "10.0.0.2:7181", "10.0.0.3:7181"}; !slices.Equal(dialed, want) || lookups != 3 {
			t.Errorf("dialed %q after %d lookups", dialed, lookups)
		}
		s.script(func() {
			s.onDial = func(string) error { return errRefused }
			answers, lookups = [][]string{nil}, 0
		})
		s.cut()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Get(ctx, "/"); err == nil || !strings.Contains(err.Error(), "cox.example:7181: the name cannot be resolved: no such host") {
			t.Errorf("got %v", err)
		}
		_ = c.Close(ctx)
	})
}

// An address that can never be dialed is an error at once, also if the context has no deadline. A DialContext may take other texts than
// addresses, so it decides.
func TestServersWithoutAddressesAreRefusedAtOnce(t *testing.T) {
	errNever := errors.New("this test connects to nobody")
	dialer := net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		t.Errorf("it connects to %s", address)
		return errNever
	}}
	lookup := func(_ context.Context, host string) ([]string, error) {
		t.Errorf("%q is looked up", host)
		return nil, errNever
	}
	for name, lookup := range map[string]func(context.Context, string) ([]string, error){"default": lookup, "DialContext": nil} {
		for server, want := range map[string]string{
			"":                      `"": server address must be host:port: it is empty`,
			"localhost":             "localhost: server address must be host:port: the port is missing",
			"127.0.0.1:port":        `"port" is not a number`,
			"127.0.0.1:99999":       `"99999" is not a number`,
			"http://127.0.0.1:7181": "it is a URL",
		} {
			cfg, err := Config{Servers: []string{server, "127.0.0.1"}, DialContext: dialer.DialContext}.validate()
			if err != nil {
				t.Fatal(err)
			}
			d := conn.NewDialer(cfg.Servers, cfg.DialContext)
			d.Lookup = lookup // it has one if there is no DialContext
			_, err = dial(context.Background(), cfg, d)
			if dial, ok := errors.AsType[*DialError](err); !ok || !errors.Is(err, ErrBadAddress) || len(dial.Attempts) != 2 || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %q: %v", name, server, err)
			}
		}
	}
}

// White space around addresses, and a comma after the last, do no harm.
func TestOneAddressOfServersIsEnough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1")
		cfg := s.config()
		cfg.Servers = []string{"", " one:1\n"}
		c, err := Dial(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		_ = c.Close(t.Context())
	})
}

func TestServersOfTheEnvironment(t *testing.T) {
	for value, want := range map[string][]string{
		"":          {"127.0.0.1:7181"},
		"a:1, b:2,": {"a:1", "b:2"},
	} {
		t.Setenv("COXSWAIN_SERVERS", value)
		if cfg, err := (Config{}).validate(); err != nil || !slices.Equal(cfg.Servers, want) {
			t.Errorf("%q: %q, %v", value, cfg.Servers, err)
		}
		if cfg, err := (Config{Servers: []string{"c:3"}}).validate(); err != nil || !slices.Equal(cfg.Servers, []string{"c:3"}) {
			t.Errorf("the program's own: %q, %v", cfg.Servers, err)
		}
	}
	t.Setenv("COXSWAIN_SERVERS", "a:1/app//b")
	if _, err := Dial(t.Context(), Config{DialContext: nowhere(t)}); !errors.Is(err, ErrBadArguments) {
		t.Errorf("a path that can name no node: %v", err)
	}
	t.Setenv("COXSWAIN_SERVERS", "a")
	if _, err := Dial(t.Context(), Config{DialContext: nowhere(t)}); !errors.Is(err, ErrBadAddress) || !strings.Contains(err.Error(), `COXSWAIN_SERVERS: `) {
		t.Errorf("got %v", err)
	}
}

// A path after the servers in COXSWAIN_SERVERS is the root of what the client sees.
func TestPathInTheEnvironment(t *testing.T) {
	t.Setenv("COXSWAIN_SERVERS", "one:1/app")
	inBubble(t, func(t *testing.T, s *service, whole *Client) {
		makeNodes(t, whole, "/app")
		cfg := s.config()
		cfg.Servers = nil
		c, err := Dial(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(t.Context())
		makeNodes(t, c, "/x")
		if _, there, err := whole.Exists(t.Context(), "/app/x"); !there || err != nil {
			t.Errorf("/x of the client is not /app/x: %v", err)
		}
	})
}

// Dial logs why it is waiting if its context has no deadline.
func TestDialWithoutADeadlineLogsWhyItWaits(t *testing.T) {
	before := slog.Default()
	defer slog.SetDefault(before)
	for _, limited := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
			s := newService("one:1")
			s.script(func() { s.onDial = func(string) error { return errRefused } })
			ctx, cancel := context.WithCancel(context.Background())
			if limited {
				ctx, cancel = context.WithTimeout(context.Background(), time.Hour)
			}
			time.AfterFunc(time.Minute, cancel)
			if _, err := Dial(ctx, s.config()); !errors.Is(err, context.Canceled) {
				t.Errorf("got %v", err)
			}
			want := 3 // after 5, 15 and 35 s
			if limited {
				want = 0
			}
			if n := strings.Count(log.String(), "one:1: connection refused"); n != want {
				t.Errorf("%d lines, expected %d:\n%s", n, want, log.String())
			}
		})
	}
}

func TestNobodyListening(t *testing.T) {
	addrs, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	addr := addrs[0]
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if _, err := Dial(ctx, Config{Servers: []string{addr}}); err == nil || !strings.Contains(err.Error(), addr+": ") || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("got %v", err)
	}
}

func TestOtherVersionEverywhereEndsTheDialAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1", "two:1")
		other := map[string]bool{"one:1": true, "two:1": true}
		s.script(func() {
			s.onHello = func(addr string, h *wire.Hello) answer {
				if other[addr] {
					h.Version = 99
				}
				return proceed
			}
		})
		began := time.Now()
		if _, err := Dial(t.Context(), s.config()); !errors.Is(err, wire.CodeVersionMismatch) || time.Since(began) > time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		s.script(func() { other["two:1"] = false })
		connect(t, s)
	})
}

func TestRoundsOfFailuresBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1", "two:1", "three:1")
		s.script(func() { s.onDial = func(string) error { return errRefused } })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := Dial(ctx, s.config()); err == nil {
			t.Error("dialed nobody")
		}
		if n := len(s.dialed); n < 3*55 || n > 3*140 {
			t.Errorf("%d dials in a minute", n)
		}
		if first := slices.Sorted(slices.Values(s.dialed[:3])); !slices.Equal(first, []string{"one:1", "three:1", "two:1"}) {
			t.Errorf("the first round was %q", first)
		}
	})
}

// A server that takes clients and drops them at once is asked no more often than one that is down.
func TestServersThatDropClientsAreNotAskedInATightLoop(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		s.script(func() { s.onRequest = func(*peer, *wire.Request) answer { return hangUp } })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := c.Get(ctx, "/"); err == nil {
			t.Error("an answer from nobody")
		}
		if n := len(s.hellos); n < 60 || n > 300 {
			t.Errorf("%d connections in a minute", n)
		}
	})
}

// A DialContext that asks another coxswain for addresses, and wraps the end of its session there, ended the session here.
func TestErrorOfADialContextDoesNotEndTheSession(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		before := c.Session()
		s.script(func() {
			s.onDial = func(string) error {
				return fmt.Errorf("looking for a server: %w", &Error{Code: wire.CodeSessionExpired, Op: "children", Path: "/servers"})
			}
		})
		s.cut()
		pass(time.Second)
		if state, _ := c.State(); state != Suspended {
			t.Errorf("the client is %v", state)
		}
		s.script(func() { s.onDial = nil })
		if err := c.Sync(t.Context()); err != nil || c.Session().ID != before.ID || c.Session().Renewals != 0 {
			t.Errorf("%v: %+v, before %+v", err, c.Session(), before)
		}
	})
}

func TestCancelledDialLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // which fails if a goroutine stays
		s := newService("one:1")
		for _, where := range []string{"in the dial", "in the handshake"} {
			s.script(func() {
				s.onDial = func(string) error {
					if where == "in the dial" {
						return context.DeadlineExceeded
					}
					return nil
				}
				s.onHello = func(string, *wire.Hello) answer { return ignore }
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			began := time.Now()
			if _, err := Dial(ctx, s.config()); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
				t.Errorf("%s: after %v: %v", where, time.Since(began), err)
			}
			cancel()
		}
	})
}

// nowhere is for a Dial that must fail before it connects.
func nowhere(t *testing.T) func(context.Context, string, string) (net.Conn, error) {
	return func(_ context.Context, _, address string) (net.Conn, error) {
		t.Errorf("it connects to %s", address)
		return nil, errRefused
	}
}

func TestConfig(t *testing.T) {
	t.Setenv("COXSWAIN_SERVERS", "")
	for name, cfg := range map[string]Config{
		"timeout":  {SessionTimeout: time.Microsecond},
		"negative": {SessionTimeout: -time.Second},
		"name":     {Name: strings.Repeat("n", wire.NameBytesMax+1)},
		"level":    {Level: 9},
	} {
		cfg.DialContext = nowhere(t)
		if _, err := Dial(t.Context(), cfg); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
	cfg, err := Config{}.validate()
	if err != nil || !slices.Equal(cfg.Servers, []string{"127.0.0.1:7181"}) || cfg.SessionTimeout != 10*time.Second || cfg.Name == "" || cfg.Level != Linearizable {
		t.Errorf("%+v, %v", cfg, err)
	}
}

// A server that answers late, because thousands of clients have come back at once, is reached by those who wait longer each time.
func TestSlowWelcomeIsWaitedFor(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		before := c.Session()
		s.script(func() {
			s.onHello = func(string, *wire.Hello) answer {
				s.mu.Unlock()
				defer s.mu.Lock()
				pass(3 * time.Second) // more than silenceMax
				return proceed
			}
		})
		s.cut()
		if err := c.Sync(t.Context()); err != nil || c.Session().ID != before.ID {
			t.Errorf("%v: %+v, before %+v", err, c.Session(), before)
		}
		if n := len(s.hellos); n > 4 { // one when it was dialed; after the cut each server has two seconds, then the first one four
			t.Errorf("%d hellos", n)
		}
	})
}
