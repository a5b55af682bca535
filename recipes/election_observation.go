package recipes

import (
	"context"
	"errors"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
)

// An ObserveOption configures an [Observation].
type ObserveOption func(*observeSettings)

type observeSettings struct {
	last *Term
}

// ObserveAfter resumes after last, a term reported by an earlier observation in any process, and
// replays subsequent changes. To resume from a zxid, set only Term.At; 0 precedes all transactions.
// If the service has compacted the history after that point, the first reported term has Missed
// set. By default observation starts with the current leader.
func ObserveAfter(last Term) ObserveOption {
	return func(s *observeSettings) { s.last = &last }
}

// An Observation reports each [Term] of an election once and in order, along with every proclaimed
// value. A term with Zxid 0 means there is no leader. It starts with the current leader unless
// [ObserveAfter] is given.
//
// Reported terms may already be over, or belong to candidates that crashed before learning of their
// election. State is evaluated at transaction boundaries, so a successor removed in the same
// transaction as the leader is never reported.
//
// Its persistent watch survives reconnects and session renewal ([client.Config].Renew). Terms
// are skipped only if the required history was compacted or the reader falls behind by 4096 events
// or 4 MiB. The observation then reloads the current leader and sets [Term].Missed.
//
// An Observation keeps all candidates' values in memory, makes one small read per change, and runs
// a goroutine until closed.
type Observation struct {
	c       *client.Client
	tracker termTracker
	asOf    client.Zxid // last transaction that tracker reflects
	changes *client.TransactionWatch
	terms   chan Term

	ctx     context.Context // for the run goroutine's requests
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu  sync.Mutex
	err error
}

// Observe starts an observation that covers every change after it returns. The observation outlives
// ctx and runs until [Observation.Close]. To stop iterating when ctx is done, write
//
//	for term := range client.Until(ctx, observation.C()) {
//
// Observe returns [client.ErrNotReached] if [ObserveAfter] names a future transaction. Other errors
// come from [client.Client.List] or [client.Client.AddWatch].
func (e *Election) Observe(ctx context.Context, options ...ObserveOption) (*Observation, error) {
	var s observeSettings
	for _, o := range options {
		o(&s)
	}
	o := &Observation{c: e.c, tracker: termTracker{path: e.path}, terms: make(chan Term)}
	if err := o.start(ctx, s.last); err != nil {
		return nil, failed("observe", e.path, err)
	}
	changes, err := e.c.WatchTransactions(ctx, e.path, client.Recursive(), client.WithNode(), client.Since(o.asOf))
	if err != nil {
		return nil, failed("observe", e.path, err)
	}
	o.changes = changes
	o.ctx, o.cancel = context.WithCancel(detach(ctx))
	o.running.Go(o.run)
	return o, nil
}

// start loads the candidates as of the observation's starting point.
func (o *Observation) start(ctx context.Context, last *Term) (err error) {
	if last != nil && last.At == 0 {
		o.tracker.leader(0) // there is no leader at zxid 0; mark that as already reported
		return nil
	}
	if last != nil {
		if _, err = o.tracker.load(ctx, o.c, client.AsOf(last.At), client.AtLeast(last.At)); err == nil {
			o.asOf = last.At
			o.tracker.leader(last.At) // the earlier observation already reported this term
			return nil
		} else if !errors.Is(err, client.ErrCompacted) {
			return err
		}
		o.tracker.last, o.tracker.missed = last, true
	}
	o.asOf, err = o.reload(ctx, linearizable)
	return err
}

// reload reads the current candidates, retrying if the session is renewed or the history is
// compacted during the listing.
func (o *Observation) reload(ctx context.Context, fresh client.ReadOption) (client.Zxid, error) {
	var failures retrylog.Streak
	for pause := relistPause; ; pause = min(2*pause, relistPauseMax) {
		at, err := o.tracker.load(ctx, o.c, fresh)
		if err == nil || !readAgain(ctx, o.c, err) {
			return at, err
		}
		failures.Note("observe", o.tracker.path, err)
		if sleep.For(ctx, pause) != nil {
			return 0, contextError(ctx)
		}
	}
}

// run reports terms until the observation ends.
func (o *Observation) run() {
	err := o.follow()
	o.changes.Close()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ctx.Err() != nil {
		err = ErrReleased
	}
	o.err = failed("observe", o.tracker.path, err)
	close(o.terms)
}

// follow delivers terms until an error occurs, and returns that error.
func (o *Observation) follow() error {
	for {
		if term, news := o.tracker.leader(o.asOf); news {
			select {
			case o.terms <- term:
			case <-o.ctx.Done():
				return o.ctx.Err()
			}
		}
		events, err := o.changes.Next(o.ctx)
		if err != nil {
			return err
		}
		at := events[0].Zxid
		switch {
		case at <= o.asOf: // already reflected in the last listing
		case events[0].Type == client.EventGap:
			o.tracker.missed = true
			if o.asOf, err = o.reload(o.ctx, client.AtLeast(at)); err != nil {
				return err
			}
		default:
			for i := range events {
				o.tracker.apply(&events[i])
			}
			o.asOf = at
		}
	}
}

// C returns the channel on which terms are delivered. It is closed when the observation stops, and
// [Observation.Err] reports why. Context cancellation does not close it.
func (o *Observation) C() <-chan Term { return o.terms }

// Err returns nil while the observation is running. Afterward it returns, possibly wrapped,
// [ErrReleased] after [Observation.Close], [client.ErrClosed] if the client was closed,
// [client.ErrSessionExpired] if the session was not renewed, [client.ErrHandedOver], or a service
// error.
func (o *Observation) Err() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.err
}

// Close stops the observation, discards undelivered terms and waits for its goroutine to exit.
func (o *Observation) Close() {
	o.cancel()
	o.running.Wait()
}
