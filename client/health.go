package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client/internal/conn"
	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/wire"
)

// Health returns the cluster's problems and each server's status. It needs one responsive server,
// but no session or quorum. It returns a [*DialError] if no server responds, or [ErrAuthFailed] if
// the credentials are rejected.
func Health(ctx context.Context, cfg Config) (*health.Cluster, error) {
	return askAnyServer[health.Cluster](ctx, cfg, 0)
}

// Watchers returns the clients that have watches, by server ID. It includes only clients whose
// sessions the caller could list with [Client.Sessions], and the result may be a second old.
// Servers that do not respond are omitted; without a quorum, all servers are omitted. It fails like
// [Health].
func Watchers(ctx context.Context, cfg Config) (map[uint64]health.Watchers, error) {
	report, err := askAnyServer[struct{ Watchers map[uint64]health.Watchers }](ctx, cfg, wire.CanListWatchers)
	if err != nil {
		return nil, err
	}
	return report.Watchers, nil
}

// askAnyServer returns the first report that a server sends.
func askAnyServer[R any](ctx context.Context, cfg Config, which wire.Capabilities) (*R, error) {
	cfg, err := cfg.validate()
	if err != nil {
		return nil, err
	}
	if cfg.DialContext == nil {
		reach.AwaitNames(ctx, cfg.Servers...) // each server gets only one short attempt
	}
	asker := &core{cfg: cfg}
	answers := make(chan healthAnswer[R], len(cfg.Servers))
	var asking sync.WaitGroup
	defer asking.Wait()
	asked, cancel := context.WithCancel(ctx)
	defer cancel()
	order := rand.Perm(len(cfg.Servers))
	next := time.NewTimer(0)
	defer next.Stop()
	var failures []conn.Attempt
	for waiting := len(order); waiting > 0; {
		select {
		case <-next.C:
			if len(order) == 0 {
				continue
			}
			server := cfg.Servers[order[0]]
			order = order[1:]
			asking.Go(func() { answers <- healthFrom[R](asked, asker, server, which) })
			next.Reset(healthNext)
		case a := <-answers:
			if a.report != nil || a.err != nil {
				return a.report, a.err
			}
			waiting--
			failures = append(failures, a.failures...)
			next.Reset(0)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, dialError(failures)
}

// healthAnswer holds a health report, an error that any server would return, or the reasons a
// server could not be queried.
type healthAnswer[R any] struct {
	report   *R
	err      error
	failures []conn.Attempt
}

func healthFrom[R any](ctx context.Context, c *core, server string, which wire.Capabilities) (a healthAnswer[R]) {
	dialer := conn.NewDialer([]string{server}, c.cfg.DialContext)
	defer dialer.Close()
	dialer.TLS, dialer.Roots = c.cfg.TLS, c.cfg.roots
	link, err := dialer.Connect(ctx, func(nc net.Conn, _ string) (link *conn.Conn, final bool, err error) {
		link, a.report, err = askHealth[R](c, nc, which)
		return link, errors.Is(err, wire.CodeAuthFailed), err
	})
	if link != nil {
		link.Close(net.ErrClosed)
	}
	a.err, a.failures = err, dialer.Failures()
	return a
}

// askHealth requests a report over the new connection nc.
func askHealth[R any](c *core, nc net.Conn, which wire.Capabilities) (*conn.Conn, *R, error) {
	hello := &wire.Hello{Version: wire.ProtocolVersion, Capabilities: which, Name: c.cfg.Name, Health: true}
	if err := c.logIn(hello, nc, c.secret()); err != nil {
		return nil, nil, err
	}
	link, welcome, err := conn.Handshake(nc, hello, healthPatience)
	switch {
	case err != nil:
		return nil, nil, err
	case welcome.Code == wire.CodeMarshalling: // the server does not know health requests
		return nil, nil, machine.ErrOldServer
	case welcome.Code != wire.CodeOK:
		return nil, nil, &machine.Rejection{Code: welcome.Code, Detail: welcome.Detail}
	}
	answer := new(R)
	if err := json.Unmarshal([]byte(welcome.Health), answer); err != nil {
		return nil, nil, fmt.Errorf("malformed cluster health response: %w", err)
	}
	return link, answer, nil
}
