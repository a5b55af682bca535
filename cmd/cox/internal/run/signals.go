package run

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// TerminationSignals are the signals that ask cox, and the program that it runs, to end.
var TerminationSignals = []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT}

// An interruption is the cause of a context that a signal has canceled.
type interruption struct{ signal os.Signal }

func (i *interruption) Error() string { return "interrupted" }
func (i *interruption) Unwrap() error { return context.Canceled }

// WithSignals returns a context that is canceled by the first of signals to arrive. A second signal
// terminates the process immediately, unless it arrives within sameRequestMax of the first.
func WithSignals(parent context.Context, signals ...os.Signal) (context.Context, func()) {
	return withSignals(parent, sameRequestMax, signals...)
}

func withSignals(parent context.Context, sameRequest time.Duration, signals ...os.Signal) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(parent)
	caught := make(chan os.Signal, 1)
	Notify(caught, signals...)
	go func() {
		select {
		case s := <-caught:
			cancel(&interruption{s})
			time.AfterFunc(sameRequest, func() { signal.Stop(caught) })
		case <-ctx.Done():
			signal.Stop(caught)
		}
	}()
	return ctx, func() { cancel(nil) }
}

// Notify is like [signal.Notify], but skips signals that were ignored when cox started.
func Notify(c chan<- os.Signal, signals ...os.Signal) {
	signals = slices.DeleteFunc(slices.Clone(signals), signal.Ignored)
	if len(signals) > 0 { // an empty list would subscribe to all signals
		signal.Notify(c, signals...)
	}
}

// InterruptedStatus returns the exit status 128+N if signal N canceled ctx. If no signal did, it
// returns the otherwise argument.
func InterruptedStatus(ctx context.Context, otherwise int) int {
	if i, ok := context.Cause(ctx).(*interruption); ok {
		if number, ok := i.signal.(syscall.Signal); ok {
			return SignalStatus + int(number)
		}
	}
	return otherwise
}
