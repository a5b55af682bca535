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

// A Holding is a lock, permit, leadership or registration that a command holds until its program
// exits or the user interrupts it.
type Holding struct {
	Path string // path of the resource, for messages

	// exclusive means that another session may acquire the resource once it is lost, so the program
	// must have stopped by then.
	exclusive bool
	// job means that the program gets no signals from cox, and is killed when Run's context is done.
	job bool

	session Session
	status  *StatusReporter

	ctx context.Context // canceled when the resource is lost
	// err returns why the resource was lost, or nil. It checks the clock, so it may report a loss
	// before ctx is canceled.
	err     func() error
	release func(context.Context) error

	// These are set only for a registration with a health check.
	registered <-chan struct{} // closed when the check has passed
	notes      <-chan string   // receives messages about why it has not passed yet
}

// Hold returns a Holding for a lock, permit or leadership.
func (s Session) Hold(path string, h *recipes.Hold) *Holding {
	status := s.Report(path)
	status.exclusive = true
	return &Holding{Path: path, exclusive: true, session: s, status: status, ctx: h.Context(), err: h.Err, release: h.Release}
}

// HoldJob returns a Holding for one of a worker's jobs, which may finish after the worker is interrupted.
func (s Session) HoldJob(job *recipes.Delivery) *Holding {
	h := s.Hold(job.ItemPath(), job.Hold)
	h.job = true
	return h
}

// HoldNothing returns a Holding for a program whose permission to run cannot be lost.
func (s Session) HoldNothing(path string) *Holding {
	h := &Holding{Path: path, session: s, status: s.Report(path), ctx: context.Background(), err: func() error { return nil }}
	h.Keep()
	return h
}

// Keep makes Release a no-op, so that the session keeps the resource.
func (h *Holding) Keep() { h.release = func(context.Context) error { return nil } }

// Release releases the resource.
func (h *Holding) Release(ctx context.Context) error { return h.release(ctx) }

// Wait calls announce once the resource is held. It then returns nil when ctx is done, or an error
// if the resource is lost.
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
			// Report the loss now. The returned error is printed only after the release, which may
			// wait for a server, and other sessions may acquire the resource in the meantime.
			if state, _ := h.session.Client.State(); state != client.Connected && h.exclusive {
				h.session.Out.Note("%s is lost", h.Path)
			}
			return h.lost(context.Cause(h.ctx))
		}
	}
}

// Run runs a program with variables added to its environment, and forwards termination signals to
// it. If the resource is lost, the program gets SIGTERM and then SIGKILL. Run returns when the
// program has exited.
func (h *Holding) Run(ctx context.Context, p *Program, variables []string) (Exit, error) {
	signals := make(chan os.Signal, 8)
	Notify(signals, stopSignals...)
	if !h.job {
		Notify(signals, TerminationSignals...)
	}
	defer signal.Stop(signals)
	if err := ctx.Err(); err != nil {
		return Exit{}, err // interrupted before the program was started
	}
	r, err := p.start(variables)
	if err != nil {
		return Exit{}, err
	}
	defer r.finish()
	if h.exclusive {
		dismiss := guardGroup(r.cmd.Process)
		defer dismiss()
	}
	lost, interrupted := h.ctx.Done(), ctx.Done()
	passed := false // a signal was forwarded
	// expected is a signal that was already forwarded because it canceled ctx. If it also arrives
	// on the signals channel, it must not be forwarded twice.
	var expected os.Signal
	var kill, resume <-chan time.Time
	for {
		select {
		case <-h.status.Changed():
		case note := <-h.notes:
			h.session.Out.Note("%s", note)
		case <-interrupted:
			// If a signal arrived just before the call to Notify, it shows up only as the
			// cancellation of ctx. Forward it to the program now.
			interrupted = nil
			if h.job && h.ctx.Err() == nil {
				r.signal(syscall.SIGKILL)
			} else if i, ok := context.Cause(ctx).(*interruption); ok && !passed {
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
			r.signal(syscall.SIGKILL) // kill any processes left in its group
			return Exit{}, h.lost(h.err())
		}
	}
}

// grace returns how long the program may keep running after the resource is lost.
func (h *Holding) grace() time.Duration {
	if !h.exclusive {
		return programEndMax
	}
	if !errors.Is(context.Cause(h.ctx), client.ErrSuspect) {
		return 0 // no grace period, because another session may hold the resource already
	}
	info := h.session.Client.Session()
	most := info.Timeout / graceDivisor
	if info.ValidUntil.IsZero() {
		return 0
	}
	return max(0, min(most, time.Until(info.ValidUntil.Add(most))))
}

// lost returns a [*LostError], or the bare cause if the registration never succeeded.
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

// A LostError reports that a held resource was lost, or may have been.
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
