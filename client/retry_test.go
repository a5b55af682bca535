package client

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// connectFor returns a client whose calls go on for d, and a function that says whether servers can be reached.
func connectFor(t *testing.T, s *service, d time.Duration, change ...func(*Config)) (c *Client, reachable func(bool)) {
	t.Helper()
	config := s.config()
	config.RetryFor = d
	for _, f := range change {
		f(&config)
	}
	c, err := Dial(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		_ = c.Close(ended)
	})
	return c, func(yes bool) {
		s.script(func() {
			s.onDial = func(string) error {
				if yes {
					return nil
				}
				return errRefused
			}
		})
		if !yes {
			s.cut()
			synctest.Wait()
		}
	}
}

func TestCallsAreGivenUpWhileNoServerIsReached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1")
		c, reachable := connectFor(t, s, 3*time.Second)
		reachable(false)
		calls := map[string]func(ctx context.Context) error{
			"set":       func(ctx context.Context) error { _, err := c.Set(ctx, "/", nil); return err },
			"get":       func(ctx context.Context) error { _, err := c.Get(ctx, "/"); return err },
			"add watch": func(ctx context.Context) error { _, err := c.AddWatch(ctx, "/"); return err },
		}
		for name, call := range calls {
			began := time.Now()
			err := call(t.Context())
			if took := time.Since(began); took != 3*time.Second {
				t.Errorf("%s has failed after %v, want 3 s", name, took)
			}
			if !errors.Is(err, ErrUnreached) || !errors.Is(err, errRefused) || errors.Is(err, context.Canceled) || !NotApplied(err) || !Retryable(err) {
				t.Errorf("%s: %v", name, err)
			}
			began = time.Now()
			if err := call(WithRetryFor(t.Context(), time.Second)); !errors.Is(err, ErrUnreached) || time.Since(began) != time.Second {
				t.Errorf("%s for a second: %v after %v", name, err, time.Since(began))
			}
			limited, cancel := context.WithTimeout(WithRetryFor(t.Context(), 0), 5*time.Second)
			if err := call(limited); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrUnreached) {
				t.Errorf("%s until its context ends: %v", name, err)
			}
			cancel()
		}
		reachable(true)
		if _, err := c.Get(t.Context(), "/"); err != nil {
			t.Error(err)
		}
		s.script(func() {
			if n := len(s.applied); n != 0 {
				t.Errorf("%d writes were applied after their callers had given up", n)
			}
		})
	})
}

// What counts is the time without a server, not how long the call takes.
func TestAReadSurvivesShorterOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1")
		c, reachable := connectFor(t, s, 3*time.Second)
		s.script(func() { s.onRequest = func(*peer, *wire.Request) answer { return ignore } })
		done := make(chan error, 1)
		go func() { _, err := c.Get(t.Context(), "/"); done <- err }()
		for range 5 {
			pass(time.Second)
			reachable(false)
			pass(2 * time.Second)
			reachable(true)
			pass(time.Second)
		}
		select {
		case err := <-done:
			t.Fatalf("given up: %v", err)
		default:
		}
		s.script(func() { s.onRequest = nil })
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// A write that was sent may have been applied. It is neither given up nor made twice.
func TestAWriteThatWasSentIsNotGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1")
		c, reachable := connectFor(t, s, time.Second)
		s.script(func() {
			s.onRequest = func(*peer, *wire.Request) answer {
				s.onRequest, s.onDial = nil, func(string) error { return errRefused }
				return loseReply
			}
		})
		done := make(chan error, 1)
		go func() { _, err := c.Set(t.Context(), "/", nil); done <- err }()
		pass(5 * time.Second)
		select {
		case err := <-done:
			t.Fatalf("given up: %v", err)
		default:
		}
		reachable(true)
		if err := <-done; err != nil {
			t.Error(err)
		}
		s.script(func() {
			if len(s.applied) != 1 {
				t.Errorf("applied %d times", len(s.applied))
			}
		})
	})
}

// throttle makes the service reject writes as long as busy says so.
func throttle(s *service, c *Client, busy func() bool) {
	s.script(func() {
		s.reply = func(r *wire.Request) []byte {
			if !r.Kind.Write() || !busy() {
				return nil
			}
			s.table.Admit(c.Session().ID, r.Seq, r.Ack)
			outcome := wire.AppendFailure(nil, wire.CodeThrottled, s.zxid, &znode.Error{Path: r.Path})
			s.table.Record(c.Session().ID, r.Seq, outcome)
			return wire.AppendReply(nil, r.Xid, outcome)
		}
	})
}

func TestThrottledWritesAreRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1")
		attempts, asked := 0, 0
		c, _ := connectFor(t, s, time.Minute, func(c *Config) {
			c.Observe = func(context.Context, string, string) (Trace, func(CallEnd)) {
				return Trace{}, func(end CallEnd) { attempts = end.Attempts }
			}
		})
		began := time.Now()
		throttle(s, c, func() bool { asked++; return time.Since(began) < 10*time.Second })
		if _, err := c.Set(t.Context(), "/", nil); err != nil || time.Since(began) > 12*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		if asked < 10 || asked > 30 { // from 20 ms doubling to a second, in part at random
			t.Errorf("sent %d times in %v", asked, time.Since(began))
		}
		if attempts != asked {
			t.Errorf("%d attempts were observed, %d were made", attempts, asked)
		}

		throttle(s, c, func() bool { return true })
		began = time.Now()
		if _, err := c.Set(t.Context(), "/", nil); !errors.Is(err, ErrThrottled) || time.Since(began) > time.Minute || time.Since(began) < 58*time.Second {
			t.Errorf("always busy: %v after %v", err, time.Since(began))
		}
		limited, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := c.Set(limited, "/", nil); !errors.Is(err, ErrThrottled) || limited.Err() != nil {
			t.Errorf("always busy, with a context that ends earlier: %v", err)
		}
		began = time.Now()
		if _, err := c.Set(WithRetryFor(t.Context(), 0), "/", nil); !errors.Is(err, ErrThrottled) || time.Since(began) != 0 {
			t.Errorf("without retries: %v after %v", err, time.Since(began))
		}
	})
}

func TestRegisterRetriesThrottledCreate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1")
		c, _ := connectFor(t, s, time.Minute)
		throttle(s, c, func() bool { return true })
		for _, retryFor := range []time.Duration{0, 10 * time.Second} {
			began := time.Now()
			_, err := c.Register(WithRetryFor(t.Context(), retryFor), "/a", nil)
			if took := time.Since(began); !errors.Is(err, ErrThrottled) || took != retryFor {
				t.Errorf("with RetryFor %v: %v after %v", retryFor, err, took)
			}
		}
	})
}

// A call that waits belongs to the session in which it was made, also while it has no number.
func TestAWaitingCallEndsWithItsSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1")
		c, reachable := connectFor(t, s, time.Minute, func(c *Config) { c.Renew = true })
		reachable(false)
		done := make(chan error, 1)
		go func() { _, err := c.Set(t.Context(), "/", nil); done <- err }()
		synctest.Wait()
		s.expire(c.Session().ID)
		reachable(true)
		if err := <-done; !errors.Is(err, ErrSessionExpired) || !NotApplied(err) {
			t.Error(err)
		}
		if _, err := c.Set(t.Context(), "/", nil); err != nil {
			t.Errorf("in the next session: %v", err)
		}
	})
}

func TestUnsentWriteIsWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("one:1")
		c, reachable := connectFor(t, s, 0)
		reachable(false)
		limited, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		alive, stop := c.WhileAlive(limited)
		defer stop()
		results := make(chan error)
		for _, ctx := range []context.Context{limited, t.Context(), alive} {
			go func() {
				_, err := c.Set(ctx, "/", nil)
				results <- err
			}()
			synctest.Wait()
		}
		for range 2 {
			if err := <-results; !errors.Is(err, context.DeadlineExceeded) || !NotApplied(err) {
				t.Errorf("abandoned write: %v", err)
			}
		}
		reachable(true)
		if err := <-results; err != nil {
			t.Error(err)
		}
		s.script(func() {
			if n := len(s.applied); n != 1 {
				t.Errorf("%d writes were applied; want only the one whose caller waited", n)
			}
		})
	})
}
