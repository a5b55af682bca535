package command

import (
	"context"
	"errors"
	"strings"

	"github.com/coxswain-io/coxswain/client"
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

func (s *shell) openSession(ctx context.Context) error {
	shared, err := s.claimSession(ctx)
	if err != nil {
		return err
	}
	config := s.Config()
	config.Renew, config.Handover, config.SessionTimeout = s.renew && s.shared == nil, shared, s.sessionTimeout
	c, err := s.Dial(ctx, config)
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
	view, err := s.enter(ctx, c)
	switch {
	case err == nil:
		s.client, s.cluster, s.closed, s.reported = view, c, false, client.Connected
		s.watches.Reset(view)
	case shared.IsZero():
		// The error can be ignored: an unclosed session expires by itself.
		_ = c.Close(ctx)
	default:
		c.Detach()
	}
	return err
}

// connectString returns the servers and chroot in the format of -s, for programs that cox runs.
func (s *shell) connectString() string { return strings.Join(s.Servers, ",") + s.Root }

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
	s.watches.Reset(nil)
	if s.shared != nil {
		err = errors.Join(err, s.shared.save(client.Handover{}))
	}
	return err
}

// closeContext returns the context for closing or detaching from the session.
func (s *shell) closeContext() (context.Context, context.CancelFunc) {
	most := CloseMax
	if s.unanswered {
		most = closeSoon
	}
	return context.WithTimeout(context.Background(), most)
}
