package main

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/internal/network/reach"
)

// errClosed is returned by commands that run after the close command.
var errClosed = errors.New("not connected: connect opens a session (connect HOST:PORT chooses the server)")

// connect returns the session's client, opening a session if there is none. It never replaces an
// expired session, because the user must learn that its ephemeral nodes and watches are gone.
func (s *shell) connect(ctx context.Context) (*client.Client, error) {
	switch {
	case s.client != nil:
		return s.client, nil
	case s.closed:
		return nil, errClosed
	}
	if err := s.openSession(ctx); err != nil {
		return nil, err
	}
	return s.client, nil
}

// An openError reports that a session could not be opened.
type openError struct {
	cause   error // the error from client.Dial
	reached bool  // some server has accepted a connection
	ended   error // the context's cancellation cause, or nil
}

func (e *openError) Error() string { return e.cause.Error() }
func (e *openError) Unwrap() error { return e.cause }

// errUnreachable cancels a dial when no server has accepted a connection.
var errUnreachable = errors.New("no server reachable")

func (s *shell) openSession(ctx context.Context) error {
	shared, err := s.claimSession(ctx)
	if err != nil {
		return err
	}
	config := s.config()
	config.Renew, config.Handover, config.SessionTimeout = s.renew && s.shared == nil, shared, s.sessionTimeout
	c, err := s.dial(ctx, config)
	if err != nil {
		return err
	}
	if !shared.IsZero() {
		if err := s.shared.save(shared.Lasting()); err != nil {
			c.Detach()
			return err
		}
	}
	if granted := c.Session().Timeout; s.sessionTimeout != 0 && granted != s.sessionTimeout && shared.IsZero() {
		s.out.Note("the session timeout is %v, not %v, because of server limits", granted, s.sessionTimeout)
	}
	view, err := s.view(ctx, c)
	switch {
	case err == nil:
		s.client, s.cluster, s.closed, s.reported = view, c, false, client.Connected
	case shared.IsZero():
		// The error can be ignored: an unclosed session expires by itself.
		_ = c.Close(ctx)
	default:
		c.Detach()
	}
	return err
}

// connectString returns the servers and chroot in the format of -s, for programs that cox runs.
func (s *shell) connectString() string { return strings.Join(s.servers, ",") + s.root }

// wholePath converts a path relative to the shell's root into an absolute path in the cluster.
func (s *shell) wholePath(path string) string {
	if path == "/" && s.root != "" {
		return s.root
	}
	return s.root + path
}

// reserved reports whether a path relative to the shell's root is reserved for the service.
func (s *shell) reserved(path string) bool { return access.Reserved(s.wholePath(path)) }

// dial opens a client. Without --waitforconnection, it gives up once reachMax has passed and no
// address has accepted a connection. Once a server accepts one, dial waits as long as ctx allows,
// because an election may be in progress.
func (s *shell) dial(ctx context.Context, config client.Config) (*client.Client, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var reached, unreachable atomic.Bool
	began, patient := time.Now(), s.patient
	giveUp := func() {
		if !patient && !reached.Load() && unreachable.Load() && time.Since(began) >= reachMax {
			cancel(errUnreachable)
		}
	}
	defer time.AfterFunc(reachMax, giveUp).Stop()
	ctx = reach.WithTrace(ctx, reach.Trace{
		Connected:   func(server string) { reached.Store(true); s.address.Store(server) },
		Unreachable: func() { unreachable.Store(true); giveUp() },
	})
	c, err := client.Dial(clientenv.WithoutNamespace(ctx), config)
	if err != nil {
		return nil, &openError{cause: err, reached: reached.Load(), ended: context.Cause(ctx)}
	}
	return c, nil
}

// config returns the client configuration for the shell's servers and login.
func (s *shell) config() client.Config {
	return client.Config{
		Servers: s.servers, Name: cmp.Or(s.sessionName, sessionName()), TLS: s.tls,
		User: s.login.user, Password: s.login.password, Token: s.login.token, InsecureLogin: s.login.insecure,
		PasswordFile: s.login.passwordFile, TokenFile: s.login.tokenFile, CAFile: s.caFile,
		RetryFor: math.MaxInt64, // retry busy servers until --timeout ends the call

		DisableRenewal: true, // commands that can continue in a new session set Renew
	}
}

// closeSession closes the session. When it returns nil, the servers have deleted the session's
// ephemeral nodes. It uses its own context, because the command's may have been canceled.
func (s *shell) closeSession() error {
	if s.client == nil {
		return nil
	}
	ctx, cancel := s.closeContext()
	defer cancel()
	err := s.client.Close(ctx)
	s.client = nil
	s.watches.list = nil
	if s.shared != nil {
		err = errors.Join(err, s.shared.save(client.Handover{}))
	}
	return err
}

// closeContext returns the context for closing or detaching from the session.
func (s *shell) closeContext() (context.Context, context.CancelFunc) {
	most := closeMax
	if s.unanswered {
		most = closeSoon
	}
	return context.WithTimeout(context.Background(), most)
}

// server returns the address of the server to which the session is attached.
func (s *shell) server() string {
	addr, _ := s.address.Load().(string)
	return addr
}
