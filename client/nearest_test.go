package client

import (
	"context"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
)

// lateConn delays each write. Connecting takes no time, as with a nearby proxy.
type lateConn struct {
	net.Conn
	delay func() time.Duration
}

func (c lateConn) Write(p []byte) (int, error) {
	pass(c.delay())
	return c.Conn.Write(p)
}

// connectOver is like connect, with the given round-trip times.
func connectOver(t *testing.T, s *service, cfg Config, rtt func(addr string) time.Duration) *Client {
	t.Helper()
	cfg.Servers = s.config().Servers
	cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		nc, err := s.dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return lateConn{nc, func() time.Duration { return rtt(addr) }}, nil
	}
	c, err := Dial(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Detach()
		pass(time.Second) // for a delayed write
	})
	return c
}

// regionRTT makes the servers near:N 1 ms away, and all others 80 ms.
func regionRTT(addr string) time.Duration {
	if addr[:4] == "near" {
		return time.Millisecond
	}
	return 80 * time.Millisecond
}

func (s *service) refuse(addrs ...string) {
	s.script(func() {
		s.onDial = func(addr string) error {
			if slices.Contains(addrs, addr) {
				return errRefused
			}
			return nil
		}
	})
}

func (s *service) dials() (n int) {
	s.script(func() { n = len(s.dialed) })
	return n
}

func TestClientsSpreadOverNearestServers(t *testing.T) {
	testkit.SkipSlow(t)
	noise := func(string) time.Duration { return rand.N(30 * time.Millisecond) }
	for name, c := range map[string]struct {
		rtt  func(string) time.Duration
		used int
	}{"regions": {regionRTT, 2}, "noise": {noise, 4}} {
		synctest.Test(t, func(t *testing.T) {
			s := newService("near:1", "near:2", "far:3", "far:4")
			var clients []*Client
			for range 100 {
				clients = append(clients, connectOver(t, s, Config{Relocate: true, SessionTimeout: time.Minute}, c.rtt))
			}
			pass(30 * time.Second)
			counts := make([]int, 4)
			for _, c := range clients {
				counts[c.Session().Server-1]++
			}
			if slices.Min(counts[:c.used]) < len(clients)/c.used/3 || slices.Max(append(counts[c.used:], 0)) > 0 {
				t.Errorf("%s: clients per server = %v", name, counts)
			}
		})
	}
}

func TestClientMakesNoNeedlessProbes(t *testing.T) {
	for name, c := range map[string]struct {
		cfg   Config
		rtt   time.Duration
		lives time.Duration
	}{
		"near":          {Config{Relocate: true}, time.Millisecond, 10 * time.Minute},
		"short-lived":   {Config{Relocate: true}, 80 * time.Millisecond, time.Second},
		"preferred":     {Config{Preferred: []string{"b:1"}}, 80 * time.Millisecond, 10 * time.Minute},
		"short timeout": {Config{Relocate: true, SessionTimeout: 2 * time.Second}, 80 * time.Millisecond, 10 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newService("a:1", "b:1", "c:1")
			connectOver(t, s, c.cfg, func(string) time.Duration { return c.rtt })
			pass(c.lives)
			if n := s.dials(); n != 1 {
				t.Errorf("%s: %d connections, want 1", name, n)
			}
		})
	}
}

// connectFar returns a client of near:1 and far:2 that starts at the latter.
func connectFar(t *testing.T, s *service, cfg Config) *Client {
	t.Helper()
	s.refuse("near:1")
	defer s.refuse()
	return connectOver(t, s, cfg, regionRTT)
}

func TestClientMovesOnlyWhenAsked(t *testing.T) {
	near := []string{"near:1"}
	for name, c := range map[string]struct {
		cfg      Config
		variable string
		moves    bool
	}{
		"default":            {Config{}, "", false},
		"option":             {Config{Relocate: true}, "0", true},
		"variable":           {Config{}, "1", true},
		"variable as a word": {Config{}, " True\n", true},
		"variable off":       {Config{}, "FALSE", false},
		"preferred":          {Config{Preferred: near}, "0", true},
		"unlisted preferred": {Config{Preferred: []string{"other:1"}}, "", false},
		"disabled variable":  {Config{DisableRelocation: true}, "1", false},
		"unread variable":    {Config{DisableRelocation: true}, "maybe", false},
		"disabled options":   {Config{DisableRelocation: true, Relocate: true, Preferred: near}, "", false},
	} {
		t.Setenv(relocateVariable, c.variable)
		synctest.Test(t, func(t *testing.T) {
			s := newService("near:1", "far:2")
			client := connectFar(t, s, c.cfg)
			before := s.dials()
			pass(2 * time.Minute)
			if got, dials := client.Session().Server, s.dials()-before; (got == 1) != c.moves || (dials > 0) != c.moves {
				t.Errorf("%s: at server %d after %d more connections", name, got, dials)
			}
		})
	}
}

func TestDialRejectsInvalidRelocateVariable(t *testing.T) {
	t.Setenv(relocateVariable, "maybe")
	if _, err := Dial(t.Context(), newService("a:1").config()); err == nil || !strings.Contains(err.Error(), relocateVariable) {
		t.Errorf("got %v", err)
	}
}

func TestClientAvoidsFailedServer(t *testing.T) {
	testkit.SkipSlow(t)
	for _, cfg := range []Config{{Relocate: true}, {Preferred: []string{"near:1"}}} {
		synctest.Test(t, func(t *testing.T) {
			s := newService("near:1", "far:2")
			cfg.SessionTimeout = time.Minute
			c := connectFar(t, s, cfg)
			wantAfter := func(d time.Duration, want int) {
				t.Helper()
				pass(d)
				if got := int(c.Session().Server); got != want {
					t.Fatalf("preferring %v: at server %d after %v, want %d", cfg.Preferred, got, d, want)
				}
			}
			wantAfter(time.Minute, 1)
			for _, minutes := range []int{5, 10, 20, 40, 80, 80} {
				s.cut()
				wantAfter(time.Duration(minutes)*time.Minute, 2)
				wantAfter(2*time.Minute, 1)
			}
			pass(25 * time.Hour)
			s.cut()
			wantAfter(7*time.Minute, 1)

			s.cut()
			wantAfter(time.Minute, 2)
			s.refuse("far:2")
			s.cut()
			wantAfter(time.Second, 1) // a failover ignores the penalty
		})
	}
}

func TestClientMovesToDistantPreferredServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("near:1", "far:2")
		cfg := s.config()
		cfg.Preferred, cfg.DialContext = []string{"far:2"}, s.dialFar(300*time.Millisecond)
		c, err := Dial(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(t.Context())
		pass(time.Minute)
		if got := c.Session().Server; got != 2 {
			t.Errorf("at server %d, want 2", got)
		}
	})
}

// dialFar returns a dial function for which far:2 takes rtt to connect to, and for each request.
func (s *service) dialFar(rtt time.Duration) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr != "far:2" {
			return s.dial(ctx, network, addr)
		}
		if err := sleep.For(ctx, rtt); err != nil {
			return nil, err
		}
		nc, err := s.dial(ctx, network, addr)
		return lateConn{nc, func() time.Duration { return rtt }}, err
	}
}

func TestClientReturnsToPreferredServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("far:1", "near:2", "near:3")
		s.refuse("far:1")
		c := connectOver(t, s, Config{Preferred: []string{"far:1"}}, regionRTT)
		_, changed := c.State()
		pass(5 * time.Minute)
		s.refuse()
		pass(100 * time.Second)
		if got := c.Session().Server; got != 1 {
			t.Errorf("at server %d, want 1", got)
		}
		select {
		case <-changed:
			t.Error("the move changed the state")
		default:
		}
	})
}

func TestClientRarelyRetriesServerThatRejectsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("near:1", "far:2")
		rejected := 0
		s.onHello = func(addr string, _ *wire.Hello) answer {
			if addr != "near:1" {
				return proceed
			}
			rejected++
			return hangUp
		}
		c := connectOver(t, s, Config{Relocate: true}, regionRTT)
		alive := c.SessionContext()
		_, changed := c.State()
		pass(10 * time.Minute)
		select {
		case <-changed:
			t.Error("a rejected move changed the state")
		default:
		}
		s.script(func() {
			if rejected < 2 || rejected > 3 || alive.Err() != nil {
				t.Errorf("%d attempts in ten minutes; session: %v", rejected, context.Cause(alive))
			}
		})
	})
}

func TestClientIgnoresNearServerOfOtherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("near:1", "far:2")
		s.cluster, s.others = wire.Cluster{1}, map[string]wire.Cluster{"near:1": {2}}
		s.refuse("near:1")
		connectOver(t, s, Config{Relocate: true}, regionRTT)
		s.refuse()
		pass(5 * time.Minute)
		s.script(func() {
			if len(s.hellos) != 1 {
				t.Errorf("%d hellos, want 1", len(s.hellos))
			}
		})
	})
}

func TestClientReconnectsDuringPasswordChange(t *testing.T) {
	for name, c := range map[string]struct {
		move  bool
		valid []string // the cluster's password at each login
		sent  string
		state State
	}{
		"move":                   {true, []string{"old"}, "old", Connected},
		"changed during a move":  {true, []string{"new"}, "old old new", Connected},
		"failover":               {false, []string{"old"}, "new old", Connected},
		"changed":                {false, []string{"new"}, "new", Connected},
		"changed between logins": {false, []string{"old", "new"}, "new old new", Connected},
		"revoked":                {false, []string{"other"}, "new old new", Expired},
	} {
		synctest.Test(t, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "password")
			write := func(password string) {
				if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write("old")
			s := newService("near:1", "far:2")
			client := connectFar(t, s, Config{Relocate: c.move, User: "app", PasswordFile: file, InsecureLogin: true})
			write("new")
			var sent []string
			s.script(func() {
				s.onHello = func(_ string, h *wire.Hello) answer {
					s.users = map[string]string{"app": c.valid[min(len(sent), len(c.valid)-1)]}
					sent = append(sent, string(h.Secret))
					return proceed
				}
			})
			if !c.move {
				s.cut()
			}
			pass(time.Minute)
			state, _ := client.State()
			s.script(func() {
				if got := strings.Join(sent, " "); got != c.sent || state != c.state {
					t.Errorf("%s: %v after %q, want %v after %q", name, state, got, c.state, c.sent)
				}
			})
		})
	}
}

func TestLastingSessionDoesNotMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("near:1", "far:2")
		h, err := connect(t, s).Export(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s.refuse("near:1")
		c := connectOver(t, s, Config{Relocate: true, Handover: h.Lasting()}, regionRTT)
		s.refuse()
		pass(time.Minute)
		if got := c.Session().Server; got != 2 {
			t.Errorf("at server %d, want 2", got)
		}
	})
}
