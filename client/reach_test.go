package client

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client/internal/conn"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/wire"
)

func TestDialPassesUnresponsiveAddress(t *testing.T) {
	addrs := []string{"10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1"}
	for fault, limit := range map[string]time.Duration{"silent": reach.HeadStart, "frozen": 2 * reach.HeadStart} {
		for _, servers := range [][]string{addrs, {"name:1"}} {
			synctest.Test(t, func(t *testing.T) {
				s := newService(addrs...)
				cfg, _ := Config{Servers: servers}.validate()
				for range 20 {
					d := conn.NewDialer(servers, func(ctx context.Context, network, addr string) (net.Conn, error) {
						if addr != addrs[0] {
							return s.dial(ctx, network, addr)
						} else if fault == "silent" {
							return nil, sleep.For(ctx, time.Hour)
						}
						near, far := net.Pipe()
						go io.Copy(io.Discard, far)
						return near, nil
					})
					d.Lookup = func(context.Context, string) ([]string, error) {
						return []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}, nil
					}
					began := time.Now()
					c, err := dial(t.Context(), cfg, d)
					if err != nil {
						t.Fatal(err)
					}
					if took := time.Since(began); took > limit {
						t.Errorf("%s address in %q: Dial took %v", fault, servers, took)
					}
					_ = c.Close(t.Context())
				}
				if len(s.hellos) != 20 {
					t.Errorf("%s address in %q: %d hellos for 20 sessions", fault, servers, len(s.hellos))
				}
			})
		}
	}
}

func TestFailoverNeedsNoNameServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("10.0.0.1:1", "10.0.0.2:1")
		cfg, _ := Config{Servers: []string{"one:1", "two:1"}}.validate()
		var silent atomic.Bool
		d := conn.NewDialer(cfg.Servers, s.dial)
		d.Lookup = func(ctx context.Context, host string) ([]string, error) {
			if silent.Load() {
				return nil, sleep.For(ctx, time.Hour)
			}
			return map[string][]string{"one": {"10.0.0.1"}, "two": {"10.0.0.2"}}[host], nil
		}
		c, err := dial(t.Context(), cfg, d)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(t.Context())
		synctest.Wait()
		silent.Store(true)
		s.script(func() {
			s.onDial = func(addr string) error {
				if addr == s.dialed[0] {
					return errRefused
				}
				return nil
			}
		})
		s.cut()
		ctx, cancel := context.WithTimeout(t.Context(), 2*reach.HeadStart)
		defer cancel()
		if err := c.Sync(ctx); err != nil {
			t.Error(err)
		}
	})
}

// A nearby server that rejects every hello wins each race until the head start has grown.
func TestDialReachesDistantServerBehindRejectingOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService("near:1", "far:1")
		s.onHello = func(addr string, _ *wire.Hello) answer {
			if addr == "near:1" {
				return hangUp
			}
			return proceed
		}
		cfg := s.config()
		cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr == "far:1" && sleep.For(ctx, 1500*time.Millisecond) != nil {
				return nil, ctx.Err()
			}
			return s.dial(ctx, network, addr)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		c, err := Dial(ctx, cfg)
		if err != nil {
			t.Fatal(err)
		}
		_ = c.Close(ctx)
	})
}
