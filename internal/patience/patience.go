package patience

import (
	"context"
	"time"

	"github.com/coxswain-io/coxswain/session"
)

// Patience is how the calls of a context wait.
type Patience struct {
	retryFor time.Duration
	set      bool // retryFor replaces that of the client

	// Endless calls wait for a server as long as their context lasts.
	Endless bool

	// Droppable writes are not queued during an outage, so they are never sent if their context ends first.
	Droppable bool

	// Revocable writes are not resent once their caller has stopped waiting.
	Revocable bool

	// Caller, if set, cancels the calls that have not been numbered yet. See [Committed].
	Caller context.Context
}

type key struct{}

// Of returns the patience of ctx.
func Of(ctx context.Context) Patience {
	p, _ := ctx.Value(key{}).(Patience)
	return p
}

// With returns a context whose calls go on for d, or as long as it lasts if d is 0.
func With(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, key{}, Patience{retryFor: d, set: true})
}

// Endless returns a context whose calls wait for a server as long as it lasts. It changes nothing else.
func Endless(ctx context.Context) context.Context {
	p := Of(ctx)
	p.Endless = true
	return context.WithValue(ctx, key{}, p)
}

// Droppable returns a context whose writes are [Patience.Droppable].
func Droppable(ctx context.Context) context.Context {
	p := Of(ctx)
	p.Droppable = true
	return context.WithValue(ctx, key{}, p)
}

// Revocable returns a context whose writes are [Patience.Revocable].
func Revocable(ctx context.Context) context.Context {
	p := Of(ctx)
	p.Revocable = true
	return context.WithValue(ctx, key{}, p)
}

// Committed returns a context for a write whose result must not be lost. Cancelling ctx withdraws
// the write only while that is certain to leave no effect; after that the call runs to completion.
func Committed(ctx context.Context) context.Context {
	p := Of(ctx)
	p.Caller = ctx
	return context.WithValue(context.WithoutCancel(ctx), key{}, p)
}

// RetryFor returns for how long calls go on if their client has a RetryFor of usual.
func (p Patience) RetryFor(usual time.Duration) time.Duration {
	if p.set {
		return p.retryFor
	}
	return usual
}

// Revoker is an in-process connection whose server can stop sending a [Patience.Revocable] write.
type Revoker interface {
	// Revoke names an abandoned write, and the last one that the client has a response for.
	Revoke(seq, acked session.Seq)
}
