package client

import (
	"context"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/slow"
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
	slow.Skip(t)
	noise := func(string) time.Duration { return rand.N(30 * time.Millisecond) }
	for name, c := range map[string]struct {
		rtt  func(string) time.Duration
		used int
	}{"regions": {regionRTT, 2}, "noise": {noise, 4}} {
		synctest.Test(t, func(t *testing.T) {
			s := newService("near:1", "near:2", "far:3", "far:4")
			var clients []*Client
			for range 100 {
				clients = append(clients, connectOver(t, s, Config{SessionTimeout: time.Minute}, c.rtt))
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
		"near":          {Config{}, time.Millisecond, 10 * time.Minute},
		"short-lived":   {Config{}, 80 * time.Millisecond, time.Second},
		"preferred":     {Config{Preferred: []string{"b:1"}}, 80 * time.Millisecond, 10 * time.Minute},
		"short timeout": {Config{SessionTimeout: 2 * time.Second}, 80 * time.Millisecond, 10 * time.Minute},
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

func TestDisableRelocation(t *testing.T) {
	for _, preferred := range [][]string{nil, {"near:1"}} {
		synctest.Test(t, func(t *testing.T) {
			s := newService("near:1", "far:2")
			s.refuse("near:1")
			c := connectOver(t, s, Config{Preferred: preferred, DisableRelocation: true}, regionRTT)
			s.refuse()
			before := s.dials()
			pass(10 * time.Minute)
			if got, probes := c.Session().Server, s.dials()-before; got != 2 || probes != 0 {
				t.Errorf("preferring %v: at server %d after %d probes, want 2 and 0", preferred, got, probes)
			}
		})
	}
}

func TestClientAvoidsServerThatIgnoresGuests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("near:1", "far:2")
		s.noGuests = true
		s.refuse("near:1")
		c := connectOver(t, s, Config{}, regionRTT)
		s.refuse()
		pass(10 * time.Minute)
		if got := c.Session().Server; got != 2 {
			t.Errorf("at server %d, want 2", got)
		}
	})
}

func TestGuestReturnsHome(t *testing.T) {
	for name, c := range map[string]struct {
		goodbye wire.Code
		stays   time.Duration
	}{"crowded": {wire.CodeBusy, 2 * time.Minute}, "shutdown": {wire.CodeDraining, time.Second}} {
		for range 10 { // the order of the servers is random
			synctest.Test(t, func(t *testing.T) {
				s := newService("near:1", "far:2", "far:3", "far:4")
				s.refuse("near:1")
				guest := connectOver(t, s, Config{}, regionRTT)
				home := guest.Session().Server
				s.refuse()
				pass(30 * time.Second)
				s.script(func() {
					for p := range s.peers {
						p.out <- wire.AppendGoodbye(nil, c.goodbye, "")
					}
				})
				pass(c.stays)
				var asGuest []bool
				s.script(func() {
					for _, h := range s.hellos {
						asGuest = append(asGuest, h.Capabilities&wire.AsGuest != 0)
					}
				})
				if got := guest.Session().Server; got != home || !slices.Equal(asGuest, []bool{false, true, false}) {
					t.Errorf("%s: at server %d, want %d; hellos as a guest: %v", name, got, home, asGuest)
				}
			})
		}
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
		c := connectOver(t, s, Config{}, regionRTT)
		alive := c.SessionContext()
		_, changed := c.State()
		pass(10 * time.Minute)
		select {
		case <-changed:
			t.Error("a rejected move changed the state")
		default:
		}
		s.script(func() {
			if rejected < 2 || rejected > 25 || alive.Err() != nil {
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
		connectOver(t, s, Config{}, regionRTT)
		s.refuse()
		pass(5 * time.Minute)
		s.script(func() {
			if len(s.hellos) != 1 {
				t.Errorf("%d hellos, want 1", len(s.hellos))
			}
		})
	})
}

func TestClientDoesNotMoveDuringPasswordChange(t *testing.T) {
	for next, want := range map[string]int{"old": 1, "new": 2} {
		synctest.Test(t, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "password")
			write := func(password string) {
				if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write("old")
			s := newService("near:1", "far:2")
			s.refuse("near:1")
			c := connectOver(t, s, Config{User: "app", PasswordFile: file, InsecureLogin: true}, regionRTT)
			s.refuse()
			write(next)
			pass(time.Minute)
			if got := int(c.Session().Server); got != want {
				t.Errorf("with the %s password: at server %d, want %d", next, got, want)
			}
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
		c := connectOver(t, s, Config{Handover: h.Lasting()}, regionRTT)
		s.refuse()
		pass(time.Minute)
		if got := c.Session().Server; got != 2 {
			t.Errorf("at server %d, want 2", got)
		}
	})
}
