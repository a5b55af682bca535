package run

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// Holding is what a command holds until its program ends or its user interrupts it: a lock, a permit, a leadership or a registration.
type Holding struct {
	Path string // of what is held, for messages

	exclusive bool // another session may get it when it is lost: then the program must have ended
	session   Session
	status    *StatusReporter

	ctx     context.Context // ends when it is lost
	err     func() error    // why it is lost, nil while it is held; it looks at the clock and may know before ctx ends
	release func(context.Context) error

	// Of a registration that waits for a health check; nil for others.
	registered <-chan struct{} // closed when the check has passed
	notes      <-chan string   // why it has not passed yet
}

// Hold returns the holding of a lock, a permit or a leadership.
func (s Session) Hold(path string, h *recipes.Hold) *Holding {
	status := s.Report(path)
	status.exclusive = true
	return &Holding{Path: path, exclusive: true, session: s, status: status, ctx: h.Context(), err: h.Err, release: h.Release}
}

// Keep leaves what is held to the session: Release does nothing.
func (h *Holding) Keep() { h.release = func(context.Context) error { return nil } }

// Release gives back what is held.
func (h *Holding) Release(ctx context.Context) error { return h.release(ctx) }

// Wait calls announce once it is held, and waits until ctx ends, which is the usual end, or until it is lost.
func (h *Holding) Wait(ctx context.Context, announce func() error) error {
	registered := h.registered
	if registered == nil {
		if err := announce(); err != nil {
			return err
		}
	}
	for {
		select {
		case <-h.status.Changed():
		case <-registered:
			registered = nil
			if err := announce(); err != nil {
				return err
			}
		case note := <-h.notes:
			h.session.Out.Note("%s", note)
		case <-ctx.Done():
			return nil
		case <-h.ctx.Done():
			// The error is printed after the release, which waits for a server while others may acquire.
			if state, _ := h.session.Client.State(); state != client.Connected && h.exclusive {
				h.session.Out.Note("%s is lost", h.Path)
			}
			return h.lost(context.Cause(h.ctx))
		}
	}
}

// Run runs a program with variables added to its environment. It passes signals to cox on to the program. When what is held is lost, the
// program gets SIGTERM and then SIGKILL. Run returns when the program has ended.
func (h *Holding) Run(ctx context.Context, p *Program, variables []string) (Exit, error) {
	signals := make(chan os.Signal, 8)
	Notify(signals, slices.Concat(TerminationSignals, stopSignals)...)
	defer signal.Stop(signals)
	if err := ctx.Err(); err != nil {
		return Exit{}, err // interrupted before the program was started
	}
	r, err := p.start(variables)
	if err != nil {
		return Exit{}, err
	}
	defer r.finish()
	lost, interrupted := h.ctx.Done(), ctx.Done()
	passed := false        // a signal was passed on
	var expected os.Signal // was passed on when it had ended ctx, and may still come
	var kill, resume <-chan time.Time
	for {
		select {
		case <-h.status.Changed():
		case note := <-h.notes:
			h.session.Out.Note("%s", note)
		case <-interrupted: // perhaps by a signal that came just before signals was ready
			interrupted = nil
			if i, ok := context.Cause(ctx).(*interruption); ok && !passed {
				expected = i.signal
				r.signal(i.signal.(syscall.Signal))
			}
		case s := <-signals:
			if s == expected {
				expected = nil
			} else if slices.Contains(TerminationSignals, s) {
				passed = true
				r.signal(s.(syscall.Signal))
			} else {
				h.session.Out.Note("cannot be stopped while it holds %s", h.Path)
			}
		case <-r.stopped:
			resume = r.resume(h.Path)
		case <-resume:
			resume = r.resume(h.Path)
		case <-lost:
			lost = nil
			r.signal(syscall.SIGTERM)
			kill = time.After(h.grace())
		case <-kill:
			kill = nil
			r.signal(syscall.SIGKILL)
		case err := <-r.done:
			if h.err() == nil {
				return Exit{Err: err, Interrupted: passed || ctx.Err() != nil}, nil
			}
			r.signal(syscall.SIGKILL) // processes that it has left in its group
			return Exit{}, h.lost(h.err())
		}
	}
}

// grace returns how long the program may still run after what it depends on was lost.
func (h *Holding) grace() time.Duration {
	if !h.exclusive {
		return programEndMax
	}
	if !errors.Is(context.Cause(h.ctx), client.ErrSuspect) {
		return 0 // another session may hold it already
	}
	info := h.session.Client.Session()
	most := info.Timeout / graceDivisor
	if info.ValidUntil.IsZero() {
		return 0
	}
	return max(0, min(most, time.Until(info.ValidUntil.Add(most))))
}

// lost returns the error of a holding that has ended, which may be one that never began.
func (h *Holding) lost(cause error) error {
	if h.registered != nil {
		select {
		case <-h.registered:
		default:
			return cause
		}
	}
	return &LostError{h.Path, cause}
}

// LostError is something that was held, and is lost or may be.
type LostError struct {
	Path  string
	cause error
}

func (e *LostError) Error() string {
	reason := e.cause.Error()
	if detailed, ok := errors.AsType[*recipes.Error](e.cause); ok && detailed.Detail != "" {
		reason = detailed.Detail
	}
	return "lost: " + e.Path + ": " + reason
}
