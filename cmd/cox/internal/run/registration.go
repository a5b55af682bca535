package run

import (
	"context"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// A Registration is a node, such as a group member or service instance, that is recreated in each
// new session until someone deletes it.
type Registration interface {
	State() (client.RegistrationState, <-chan struct{})
	Err() error
}

// HoldRegistration returns a Holding for r. release must remove the registration.
func (s Session) HoldRegistration(path string, r Registration, release func(context.Context) error) *Holding {
	ctx, end := context.WithCancelCause(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() { end(registrationEnd(ctx, r)) })
	return &Holding{
		Path: path, session: s, status: s.Report(path), ctx: ctx,
		err: func() error { return context.Cause(ctx) },
		release: func(releaseCtx context.Context) error {
			err := release(releaseCtx)
			end(recipes.ErrReleased)
			watching.Wait()
			return err
		},
	}
}

// registrationEnd waits until r has ended or ctx is done, and returns the reason.
func registrationEnd(ctx context.Context, r Registration) error {
	for {
		state, changed := r.State()
		if state.Final() {
			return r.Err()
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
