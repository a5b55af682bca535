package command

import (
	"context"

	"github.com/coxswain-io/coxswain/client"
)

// A lineSource reads lines from a script or a terminal. next returns io.EOF after the last line.
type lineSource interface {
	next(ctx context.Context, prompt string) (string, error)
}

// nextLine returns the next line of the input. While it waits, it prints events as they come.
func (s *shell) nextLine(ctx context.Context, prompt string) (string, error) {
	s.watches.Flush()
	above := func(print func()) { print() }
	if e, ok := s.lines.(*lineEditor); ok {
		above = e.printAbove
	}
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		s.watches.Relay(stop, above, func() <-chan struct{} { return s.reportState(above) })
	}()
	line, err := s.lines.next(ctx, prompt)
	close(stop)
	<-stopped
	return line, err
}

// reportState prints the session's state if it has changed since the last call, and returns a
// channel that is closed at the next change. It does nothing and returns nil unless the shell is
// interactive and has a session.
func (s *shell) reportState(above func(print func())) <-chan struct{} {
	if s.mode != interactive || s.client == nil {
		return nil
	}
	state, changed := s.client.State()
	if state == s.reported {
		return changed
	}
	s.reported = state
	above(func() {
		switch state {
		case client.Suspended:
			s.out.PrintSentence("session suspended: the connection to %s is lost, looking for a server", s.Server())
		case client.Connected:
			s.out.PrintSentence("session connected to %s", s.Server())
		case client.Expired:
			s.out.PrintSentence("session expired: its ephemeral nodes and watches are gone; connect opens a new one")
		}
		// Ignore a flush error. If the terminal is gone, reading the next line reports it.
		_ = s.out.Flush()
	})
	return changed
}
