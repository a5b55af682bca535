package main

import "context"

// A lineSource reads lines from a script or a terminal. next returns io.EOF after the last line.
type lineSource interface {
	next(ctx context.Context, prompt string) (string, error)
}

// nextLine returns the next line of the input. While it waits, it prints events as they come.
func (s *shell) nextLine(ctx context.Context, prompt string) (string, error) {
	s.printEvents()
	above := func(print func()) { print() }
	if e, ok := s.lines.(*lineEditor); ok {
		above = e.printAbove
	}
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		s.relayEvents(stop, above)
	}()
	line, err := s.lines.next(ctx, prompt)
	close(stop)
	<-stopped
	return line, err
}
