package patience

import (
	"context"
	"time"

	"github.com/coxswain-io/coxswain/session"
)

// Patience is the retry policy for the calls made with a context.
type Patience struct {
	retryFor time.Duration
	set      bool // retryFor overrides the client's RetryFor

	// Endless makes calls wait for a server until their context is done.
	Endless bool

	// MustSend keeps sending a queued write after its caller has stopped waiting. By default such a
	// write is not sent again, or not at all. It is for writes that give something up.
	MustSend bool

	// Resend is like MustSend, but only for a write that has been sent once. It is for writes of
	// desired state, which the caller keeps unless the write is known to have had no effect.
	Resend bool

	// Restored means that the caller's ephemeral nodes do not keep the client from renewing its
	// session, even if another session takes their paths. The caller carries on in the next session,
	// and makes no unguarded write that relies on them.
	Restored bool

	// MovedFrom is the path at which the session created the ephemeral node that it now deletes.
	MovedFrom string

	// Caller, if set, is the caller's original context. It cancels a write only until the write has
	// been given a sequence number, after which it may take effect. See [Committed].
	Caller context.Context
}

type key struct{}

// Of returns the policy stored in ctx, or the zero value.
func Of(ctx context.Context) Patience {
	p, _ := ctx.Value(key{}).(Patience)
	return p
}

// With returns a context whose calls retry for d, or until the context is done if d is 0.
func With(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, key{}, Patience{retryFor: d, set: true})
}

// Endless returns a context whose calls wait for a server until the context is done. The rest of
// the policy is unchanged.
func Endless(ctx context.Context) context.Context {
	p := Of(ctx)
	p.Endless = true
	return context.WithValue(ctx, key{}, p)
}

// MustSend returns a context whose writes are [Patience.MustSend].
func MustSend(ctx context.Context) context.Context {
	p := Of(ctx)
	p.MustSend = true
	return context.WithValue(ctx, key{}, p)
}

// Resend returns a context whose writes are [Patience.Resend].
func Resend(ctx context.Context) context.Context {
	p := Of(ctx)
	p.Resend = true
	return context.WithValue(ctx, key{}, p)
}

// Restored returns a context whose ephemeral nodes are [Patience.Restored].
func Restored(ctx context.Context) context.Context {
	p := Of(ctx)
	p.Restored = true
	return context.WithValue(ctx, key{}, p)
}

// MovedFrom returns a context for deleting a node that was moved from path, if that is not empty.
func MovedFrom(ctx context.Context, path string) context.Context {
	if path == "" {
		return ctx
	}
	p := Of(ctx)
	p.MovedFrom = path
	return context.WithValue(ctx, key{}, p)
}

// Committed returns a context for a write whose result must not be lost. Canceling ctx withdraws
// the write only while it is certain to have had no effect; after that the call runs to completion.
func Committed(ctx context.Context) context.Context {
	return UnlessLeft(context.WithoutCancel(ctx), ctx)
}

// UnlessLeft returns a copy of ctx whose [Patience.Caller] is caller, which must be done no later
// than ctx.
func UnlessLeft(ctx, caller context.Context) context.Context {
	p := Of(ctx)
	p.Caller = caller
	return context.WithValue(ctx, key{}, p)
}

// RetryFor returns how long calls retry. usual is the client's own RetryFor setting.
func (p Patience) RetryFor(usual time.Duration) time.Duration {
	if p.set {
		return p.retryFor
	}
	return usual
}

// Revoker is an in-process connection whose server can stop sending an abandoned write.
type Revoker interface {
	// Revoke reports that write seq was abandoned. acked is the last write for which the client has
	// a response.
	Revoke(seq, acked session.Seq)
}
