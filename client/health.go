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
	"github.com/coxswain-io/coxswain/wire"
)

// errNoHealth is the error of a server that does not know the question.
var errNoHealth = errors.New("the server is too old to report cluster health; upgrade it, or run coxswain members list on its machine")

// Health returns the cluster's problems and each server's status. It needs one responsive server,
// but no session or quorum. It returns a [*DialError] if no server responds, or [ErrAuthFailed] if
// the credentials are rejected.
func Health(ctx context.Context, cfg Config) (*health.Cluster, error) {
	cfg, err := cfg.validate()
	if err != nil {
		return nil, err
	}
	asker := &core{cfg: cfg}
	answers := make(chan healthAnswer, len(cfg.Servers))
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
			asking.Go(func() { answers <- asker.healthFrom(asked, server) })
			next.Reset(healthNext)
		case a := <-answers:
			if a.cluster != nil || a.err != nil {
				return a.cluster, a.err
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
type healthAnswer struct {
	cluster  *health.Cluster
	err      error
	failures []conn.Attempt
}

func (c *core) healthFrom(ctx context.Context, server string) (a healthAnswer) {
	dialer := conn.NewDialer([]string{server}, c.cfg.DialContext)
	defer dialer.Close()
	dialer.TLS, dialer.Roots = c.cfg.TLS, c.cfg.roots
	link, err := dialer.Connect(ctx, func(nc net.Conn, _ string) (link *conn.Conn, final bool, err error) {
		link, a.cluster, err = c.askHealth(nc)
		return link, errors.Is(err, wire.CodeAuthFailed), err
	})
	if link != nil {
		link.Close(net.ErrClosed)
	}
	a.err, a.failures = err, dialer.Failures()
	return a
}

// askHealth asks the server at the other end of a fresh connection.
func (c *core) askHealth(nc net.Conn) (*conn.Conn, *health.Cluster, error) {
	hello := &wire.Hello{Version: wire.ProtocolVersion, Name: c.cfg.Name, Health: true}
	if err := c.logIn(hello, nc); err != nil {
		return nil, nil, err
	}
	link, welcome, err := conn.Handshake(nc, hello, healthPatience)
	switch {
	case err != nil:
		return nil, nil, err
	case welcome.Code == wire.CodeMarshalling:
		return nil, nil, errNoHealth
	case welcome.Code != wire.CodeOK:
		return nil, nil, &machine.Rejection{Code: welcome.Code, Detail: welcome.Detail}
	}
	answer := new(health.Cluster)
	if err := json.Unmarshal([]byte(welcome.Health), answer); err != nil {
		return nil, nil, fmt.Errorf("malformed cluster health response: %w", err)
	}
	return link, answer, nil
}
