package writekey

import (
	"context"

	"github.com/coxswain-io/coxswain/wire"
)

type (
	idKey       struct{}
	sequenceKey struct{}
)

// With returns a context whose writes have the key and operation of id.
func With(ctx context.Context, id wire.Idempotency) context.Context {
	return context.WithValue(ctx, idKey{}, id)
}

// Without returns a context whose writes have no key. It is for a call's auxiliary writes, which
// must not use up the key of its main write.
func Without(ctx context.Context) context.Context { return context.WithValue(ctx, idKey{}, nil) }

// WithSequence returns a context whose keyed writes have the sequence number n.
func WithSequence(ctx context.Context, n uint64) context.Context {
	return context.WithValue(ctx, sequenceKey{}, n)
}

// Of returns the idempotency key that ctx carries, and whether it has one.
func Of(ctx context.Context) (id wire.Idempotency, ok bool) {
	id, ok = ctx.Value(idKey{}).(wire.Idempotency)
	if ok {
		id.Sequence, _ = ctx.Value(sequenceKey{}).(uint64)
	}
	return id, ok
}
