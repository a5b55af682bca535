package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
)

// inRenewing runs a test with a client that opens another session when one has ended.
func inRenewing(t *testing.T, test func(t *testing.T, s *service, c *Client)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1", "two:1", "three:1")
		test(t, s, connectWith(t, s, func(cfg *Config) { cfg.Renew = true }))
	})
}

// connectWith is connect with another configuration.
func connectWith(t *testing.T, s *service, change func(*Config)) *Client {
	t.Helper()
	cfg := s.config()
	change(&cfg)
	c, err := Dial(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_ = c.Close(ctx)
	})
	return c
}

// expireNow ends the client's session, and the client learns of it.
func expireNow(s *service, c *Client) {
	s.expire(c.Session().ID)
	s.cut()
}

func TestRenewedClientGoesOnInAnotherSession(t *testing.T) {
	testkit.SkipSlow(t)
	inRenewing(t, func(t *testing.T, s *service, c *Client) {
		var w *Watch
		if _, _, err := c.Exists(t.Context(), "/w", WithWatch(&w)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := c.Create(t.Context(), "/e", nil, Ephemeral()); err != nil {
			t.Fatal(err)
		}
		first, ctx := c.Session(), c.SessionContext()
		s.script(func() { s.onDial = func(string) error { return errRefused } })
		_, changed := c.State()
		s.cut()
		<-changed
		s.expire(first.ID)
		open := false
		s.script(func() {
			s.onDial = nil
			s.onHello = func(_ string, h *wire.Hello) answer { // the old session is refused, a new one has to wait
				if h.SessionID == 0 && !open {
					return hangUp
				}
				return proceed
			}
		})
		_, changed = c.State()
		<-changed
		synctest.Wait()
		if state, _ := c.State(); state != Renewing || state.Final() || !errors.Is(c.Err(), ErrSessionExpired) {
			t.Errorf("%v, %v", state, c.Err())
		}
		if info := c.Session(); info.Renewals != 1 || info.ID != 0 || info.Valid() {
			t.Errorf("%+v", info)
		}
		if !errors.Is(context.Cause(ctx), ErrSessionExpired) || !errors.Is(context.Cause(c.SessionContext()), ErrSessionExpired) {
			t.Errorf("the old session's context: %v", context.Cause(ctx))
		}
		if _, ok := <-w.C(); ok || !errors.Is(w.Err(), ErrSessionExpired) {
			t.Errorf("the one-shot watch: %v", w.Err())
		}
		early := make(chan error, 1) // a call made now waits
		go func() { _, _, err := c.Create(t.Context(), "/e", nil, Ephemeral()); early <- err }()
		pass(time.Minute)
		select {
		case err := <-early:
			t.Errorf("a call did not wait for the new session: %v", err)
		default:
		}
		s.script(func() { open = true })
		if err := <-early; err != nil {
			t.Error(err)
		}
		info := c.Session()
		if state, _ := c.State(); state != Connected || c.Err() != nil || info.Renewals != 1 || info.ID == first.ID || !info.Valid() {
			t.Errorf("%v, %v, %+v", state, c.Err(), info)
		}
		if c.SessionContext().Err() != nil {
			t.Error("the new session is not certain")
		}
		last := s.hellos[len(s.hellos)-1]
		if last.SessionID != 0 || last.Attempt != 1 || last.LastZxid == 0 {
			t.Errorf("the newest hello: %+v", last)
		}
		if err := c.Close(t.Context()); err != nil {
			t.Error(err)
		}
		if state, _ := c.State(); state != Closed || s.table.Len() != 0 {
			t.Errorf("%v, %d sessions are left", state, s.table.Len())
		}
	})
}

func TestEndsOfSessionsInQuickSuccessionAreCounted(t *testing.T) {
	inRenewing(t, func(t *testing.T, s *service, c *Client) {
		for i := range 20 {
			expireNow(s, c)
			if err := c.Sync(t.Context()); err != nil && !errors.Is(err, ErrSessionExpired) {
				t.Fatal(err)
			}
			if err := c.Sync(t.Context()); err != nil {
				t.Fatal(err)
			}
			if n := c.Session().Renewals; n != i+1 {
				t.Fatalf("%d after %d ends", n, i+1)
			}
		}
	})
}

func TestClosingBetweenTwoSessionsWaitsForNobody(t *testing.T) {
	inRenewing(t, func(t *testing.T, s *service, c *Client) {
		s.script(func() {
			s.onHello = func(_ string, h *wire.Hello) answer {
				if h.SessionID == 0 {
					return hangUp
				}
				return proceed
			}
		})
		expireNow(s, c)
		synctest.Wait()
		waiting := make(chan error, 1)
		go func() { _, err := c.Get(context.Background(), "/"); waiting <- err }()
		synctest.Wait()
		if err := c.Close(t.Context()); err != nil {
			t.Error(err)
		}
		if err := <-waiting; !errors.Is(err, ErrClosed) || !NotApplied(err) {
			t.Errorf("the call that waited: %v", err)
		}
	})
}

// A server that rejects a new session as expired is broken. The client must not ask it in a tight loop.
func TestServerThatRefusesNewSessionsAsExpiredIsNotAskedInALoop(t *testing.T) {
	inRenewing(t, func(t *testing.T, s *service, c *Client) {
		s.script(func() {
			s.onHello = func(_ string, h *wire.Hello) answer {
				if h.SessionID == 0 {
					h.SessionID = 1 << 40 // unknown
				}
				return proceed
			}
		})
		expireNow(s, c)
		pass(time.Minute)
		hellos := 0
		s.script(func() { hellos = len(s.hellos) })
		if state, _ := c.State(); state != Renewing || c.Session().Renewals != 1 || hellos > 300 {
			t.Errorf("%v, %d renewals, %d hellos in a minute", state, c.Session().Renewals, hellos)
		}
	})
}

// For every caller, a write that has succeeded was applied once, one that has failed as not applied was not, and one that is unknown
// may have been. Sessions end at random, also while the next one is opened.
func TestRandomEndsOfSessionsNeitherLoseNorRepeatWrites(t *testing.T) {
	testkit.SkipSlow(t)
	for seed := range uint64(15) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 7))
			s := newService("one:1", "two:1", "three:1")
			c := connectWith(t, s, func(cfg *Config) { cfg.Renew = true })
			faults := 80
			s.script(func() {
				s.onRequest = func(p *peer, r *wire.Request) answer {
					if faults == 0 || rng.IntN(5) != 0 {
						return proceed
					}
					faults--
					if rng.IntN(3) == 0 {
						if info, ok := s.table.Get(p.id); ok {
							s.table.Expire(p.id, info.Attempt)
						}
						return hangUp
					}
					return []answer{hangUp, loseReply, ignore}[rng.IntN(3)]
				}
			})
			const callers, each = 5, 20
			fates := make(chan map[string]error)
			for i := range callers {
				go func() {
					mine := map[string]error{}
					for j := range each {
						path := fmt.Sprintf("/%d-%d", i, j)
						_, _, mine[path] = c.Create(t.Context(), path, nil)
					}
					fates <- mine
				}()
			}
			told := map[string]error{}
			for range callers {
				maps.Copy(told, <-fates)
			}
			unknown := 0
			s.script(func() {
				for path, err := range told {
					n := len(slices.DeleteFunc(slices.Clone(s.applied), func(other string) bool { return other != path }))
					switch {
					case err == nil && n != 1, err != nil && NotApplied(err) && n != 0, n > 1:
						t.Errorf("seed %d: %s was carried out %d times, and its caller got %v", seed, path, n, err)
					case err != nil && !NotApplied(err):
						unknown++
					}
				}
			})
			if unknown > 0 { // the fake remembers everything
				t.Errorf("seed %d: %d writes are unknown", seed, unknown)
			}
			if c.Session().Renewals == 0 {
				t.Errorf("seed %d: no session has ended", seed)
			}
		})
	}
}

func TestDefaultRenewalRulesOutUnknownNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1")
		h, err := connectWith(t, s, byDefault).Export(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		heir := connectWith(t, s, func(cfg *Config) { cfg.DisableRenewal, cfg.Handover = false, h })
		expireNow(s, heir)
		pass(time.Minute)
		if state, _ := heir.State(); state != Expired {
			t.Errorf("the heir of a session is %v", state)
		}
	})
}
