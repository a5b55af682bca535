package client

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"

	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/clientside/writekey"
	"github.com/coxswain-io/coxswain/wire"
)

// WithIdempotencyKey returns a context for one write that may be retried from another session or
// process. Within a session, writes apply exactly once without a key.
//
// For at least ten minutes, if the same user repeats the write with the same key, the repeat has no
// effect and returns the first result, including any error that is not [Retryable]. A different
// write with that key fails with [ErrKeyReused]. So does a repeated create of an ephemeral node, if
// it comes from another session. Reads, Close and RotateToken ignore the key.
//
// The write fails with [ErrBadArguments] unless the key is 1 to 255 bytes, and with [ErrThrottled]
// if the cluster holds too many keys.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	return writekey.With(ctx, wire.Idempotency{Key: key})
}

// WithKeySequence returns a context that adds the number n to the idempotency key of
// [WithIdempotencyKey] or [Client.Once]. A sender that makes one write at a time can then reuse a
// single key with increasing numbers, starting at 1. The cluster keeps only the latest result for
// that key, so such a sender does not exhaust the memory reserved for keys. A write with a lower
// number fails with [ErrKeyReused].
func WithKeySequence(ctx context.Context, n uint64) context.Context {
	return writekey.WithSequence(ctx, n)
}

// Once is like [WithIdempotencyKey] for a read-modify-write operation, whose write differs between
// attempts. request identifies the operation; a different request with the same key fails with
// [ErrKeyReused].
//
// operation must write with the context it is given, stop after the first write that changes
// something, and return or wrap unexpected errors. Failed writes do not use up the key. If another
// call has already applied the operation, Once returns the zxid of that write and no error.
// Otherwise it returns zero and the operation's error.
func (c *Client) Once(ctx context.Context, key string, request []byte, operation func(context.Context) error) (earlier Zxid, err error) {
	digest := sha256.Sum256(request)
	id := wire.Idempotency{Key: key, Operation: hex.EncodeToString(digest[:])}
	ctx = writekey.With(ctx, id)
	if err = operation(ctx); err == nil {
		return 0, nil
	}
	verdict := err
	if !errors.Is(err, wire.CodeAlreadyApplied) {
		// An earlier call may have applied the operation. This attempt may then have read the
		// effects of that call and failed before writing, so the service never checked the key.
		// Send an empty write with the key to find out.
		const name = "once"
		cl := c.newCall(&wire.Request{Kind: wire.Multi})
		verdict = c.ask(ctx, cl, name, "", &readOptions{})
	}
	e, rejected := errors.AsType[*Error](verdict)
	switch {
	case rejected && e.Code == wire.CodeAlreadyApplied:
		return Zxid(e.Actual), nil
	case verdict == nil || mayApply(err):
		return 0, err
	}
	return 0, verdict
}

// mayApply reports whether err is from a write that may have been applied, or may still be.
func mayApply(err error) bool {
	wait, ok := errors.AsType[*WaitError](err)
	return ok && wait.queued || Unknown(err)
}

// addIdempotencyKey attaches ctx's idempotency key, if any, to the write cl.
func addIdempotencyKey(ctx context.Context, cl *machine.Call) {
	if !cl.Kind.TakesKey() {
		return
	}
	if id, ok := writekey.Of(ctx); ok {
		cl.Body, cl.Keyed = wire.AppendKeyedBody(nil, id, cl.Kind, cl.Body), id.Wrapper()
	}
}
