package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/wire"
)

// sharedSession is the file through which successive cox commands share one session. It is locked
// while a command runs. Between commands it holds the handover token that the last command
// exported. During a command it holds a "lasting" token instead (see [client.Handover.Lasting]),
// with which the next command can resume the session even if this one is killed or loses its
// server.
type sharedSession struct {
	path   string
	create bool     // the command creates the session
	file   *os.File // nil while other commands may use the session
}

// A noSessionError reports that the session file is missing or empty.
type noSessionError struct{ path string }

func (e *noSessionError) Error() string { return "there is no session in " + e.path }

// lock waits until no other command uses the session.
func (s *sharedSession) lock(ctx context.Context) error {
	if s.file != nil {
		return nil
	}
	flags := os.O_RDWR
	if s.create {
		flags |= os.O_CREATE
	}
	f, err := os.OpenFile(s.path, flags, 0o600)
	if errors.Is(err, fs.ErrNotExist) && !s.create {
		return &noSessionError{s.path}
	}
	if err != nil {
		return err
	}
	poll := time.NewTicker(sharedSessionPoll)
	defer poll.Stop()
	for {
		free, err := lockFile(f)
		if free && !s.inPlace(f) {
			f.Close()
			return s.lock(ctx)
		}
		if free {
			s.file = f
			return nil
		}
		if err == nil {
			select {
			case <-poll.C:
				continue
			case <-ctx.Done():
				err = fmt.Errorf("another command is using the session in %s", s.path)
			}
		}
		f.Close()
		return err
	}
}

// inPlace reports whether f is still the file at s.path. The previous command may have ended the
// session and removed the file.
func (s *sharedSession) inPlace(f *os.File) bool {
	ours, err := f.Stat()
	there, gone := os.Stat(s.path)
	return err == nil && gone == nil && os.SameFile(ours, there)
}

// unlock lets the next command use the session.
func (s *sharedSession) unlock() {
	if s.file != nil {
		s.file.Close()
		s.file = nil
	}
}

// token reads the session's handover token from the file. It returns the zero value if the file is
// empty.
func (s *sharedSession) token() (client.Handover, error) {
	text, err := io.ReadAll(io.NewSectionReader(s.file, 0, sharedSessionBytesMax))
	if err != nil || len(text) == 0 {
		return client.Handover{}, err
	}
	h, err := client.ParseHandover(strings.TrimSpace(string(text)))
	if err != nil {
		return h, fmt.Errorf("%s is not a session file: %w", s.path, err)
	}
	return h, nil
}

// save writes the token for the next command. The zero value empties the file.
func (s *sharedSession) save(h client.Handover) error {
	if h.IsZero() {
		return s.file.Truncate(0)
	}
	text, err := h.MarshalText()
	if err != nil {
		return err
	}
	// All tokens have the same length, so the file need not be truncated.
	_, err = s.file.WriteAt(append(text, '\n'), 0)
	return err
}

// takeOver locks the session file and returns its token. It returns the zero value if a new session
// must be opened.
func (s *shell) takeOver(ctx context.Context) (client.Handover, error) {
	if s.shared == nil {
		return client.Handover{}, nil
	}
	if err := s.shared.lock(ctx); err != nil {
		return client.Handover{}, err
	}
	h, err := s.shared.token()
	if err == nil && h.IsZero() && !s.shared.create {
		err = &noSessionError{s.shared.path}
	}
	return h, err
}

// recoverToken returns a handover token with which a command can use the session. If h is the
// lasting token (see [sharedSession]) left by an interrupted command, it resumes the session and
// exports a fresh token, because a client that uses a lasting token sends no heartbeats. Any other
// token is returned unchanged.
func (s *shell) recoverToken(ctx context.Context, h client.Handover) (client.Handover, error) {
	if h.IsZero() || h != h.Lasting() {
		return h, nil
	}
	config := s.Config()
	config.Handover = h
	cl, err := s.Dial(ctx, config)
	if err != nil {
		return h, err
	}
	defer cl.Detach()
	return cl.Export(ctx)
}

// claimSession locks the session file and returns the token with which this command resumes the
// shared session. It returns the zero value if a new session must be opened.
func (s *shell) claimSession(ctx context.Context) (client.Handover, error) {
	h, err := s.takeOver(ctx)
	if err != nil {
		return h, err
	}
	return s.recoverToken(ctx, h)
}

// leaveSession gives up the session when a command is done with it. A session shared through
// --session-file stays open for the next command; any other is closed.
func (s *shell) leaveSession() error {
	if s.shared == nil {
		return s.closeSession()
	}
	defer s.shared.unlock()
	if s.client == nil {
		return nil
	}
	ctx, cancel := s.closeContext()
	defer cancel()
	h, err := s.client.Export(ctx)
	if err == nil {
		err = s.shared.save(h)
	} else {
		// The file still holds the lasting token, from which the next command recovers the session.
		s.client.Detach()
	}
	s.client = nil
	s.watches.Reset(nil)
	// Ignore an expired session here, because the next command reports it.
	if err != nil && !errors.Is(err, client.ErrSessionExpired) {
		return fmt.Errorf("the session in %s could not be renewed, and pending changes may still apply: %w", s.shared.path, err)
	}
	return nil
}

// createSession opens the session that the next commands share.
func (c *Call) createSession() error {
	ttl, _, err := c.Duration("ttl")
	if err != nil {
		return err
	}
	if len(c.Values["name"]) > wire.NameBytesMax {
		return c.Misuse("--name: the limit is %d bytes", wire.NameBytesMax)
	}
	shared := c.shell.shared
	shared.create, c.shell.sessionTimeout, c.shell.SessionName = true, ttl, c.Values["name"]
	ctx, cancel := c.RequestContext()
	defer cancel()
	earlier, err := c.shell.takeOver(ctx)
	if err != nil {
		return err
	}
	if !earlier.IsZero() {
		_, err := c.shell.connect(ctx)
		if err == nil {
			return fmt.Errorf("%s has session %v, which is still open; close it with cox session end", shared.path, earlier.Session())
		}
		if !errors.Is(err, client.ErrSessionExpired) {
			return err
		}
		if err := shared.save(client.Handover{}); err != nil {
			return err
		}
	}
	cl, err := c.shell.connect(ctx)
	if err != nil {
		return err
	}
	r := c.sessionInfo(cl)
	r.created = true
	return c.Print(r)
}

// keepSession renews the session until another command ends it. Other commands can use it between
// renewals.
func (c *Call) keepSession() error {
	pause := time.Duration(0)
	for {
		ctx, cancel := c.RequestContext()
		cl, err := c.shell.connect(ctx)
		cancel()
		if err == nil {
			pause = cl.Session().Timeout / sharedSessionRenewals
			err = c.shell.leaveSession()
		} else {
			c.shell.shared.unlock()
		}
		_, ended := errors.AsType[*noSessionError](err)
		switch {
		case c.Ctx.Err() != nil, ended && pause > 0:
			return nil
		case err != nil && (pause == 0 || errors.Is(err, client.ErrSessionExpired)):
			return err
		case err != nil:
			c.Out.Note("%v", err) // keep going; the next renewal may succeed
		}
		if sleep.For(c.Ctx, pause) != nil {
			return nil
		}
	}
}

// endSession closes the session and removes its file. It also succeeds if the session has expired.
func (c *Call) endSession() error {
	ctx, cancel := c.RequestContext()
	defer cancel()
	_, err := c.shell.connect(ctx)
	if err == nil {
		err = c.shell.closeSession()
	}
	if err != nil && !errors.Is(err, client.ErrSessionExpired) {
		return err
	}
	if err := c.shell.shared.save(client.Handover{}); err != nil {
		return err
	}
	return os.Remove(c.shell.shared.path)
}
