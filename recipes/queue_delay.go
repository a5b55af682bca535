package recipes

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/clientside/writekey"
)

// DelayMax is the longest delay of a queue item, about 34 years.
const DelayMax = (1<<40 - 1) * time.Millisecond

// PutAfter is like [Queue.Put], but no consumer receives the item before delay has passed. The
// delay is implemented with a [client.TTL] node, so it may end late but never early. The item then
// goes behind the waiting items of its priority. A negative delay means none, and one above
// [DelayMax] fails with [client.ErrBadArguments].
func (q *Queue) PutAfter(ctx context.Context, delay time.Duration, data []byte, options ...PutOption) (string, error) {
	var key string
	if id, keyed := writekey.Of(ctx); keyed && delay > 0 {
		// Include the data, because other users may use the same idempotency key.
		key = fmt.Sprintf("%q %d %x", id.Key, id.Sequence, sha256.Sum256(data))
	}
	ops, err := q.PutAfterOps(key, delay, data, options...)
	if err != nil {
		return "", err
	}
	results, err := q.c.Multi(ctx, ops...)
	if err != nil {
		return "", failed("put", q.path, err)
	}
	var o putOptions
	for _, option := range options {
		option(&o)
	}
	if o.existed != nil {
		*o.existed = results[0].Existed
	}
	return results[0].Path, nil
}

// PutAfterOps returns the operations of [Queue.PutAfter] for the caller's transaction. The result
// of the first operation contains the item's ID.
//
// The item's name is derived from key, or random if key is empty. Pass a key that is unique to the
// item if the transaction must be the same each time, as under [client.WithIdempotencyKey].
func (q *Queue) PutAfterOps(key string, delay time.Duration, data []byte, options ...PutOption) ([]client.Op, error) {
	o := putOptions{priority: queueitem.PriorityDefault}
	for _, option := range options {
		option(&o)
	}
	if err := o.validate(); err != nil {
		return nil, &Error{Op: "put", Path: q.path, Err: client.ErrBadArguments, Detail: err.Error()}
	}
	if err := q.checkDelay("put", delay); err != nil {
		return nil, err
	}
	ops := queueitem.PutOps(q.path, key, delay, data, o.priority)
	if o.keyed {
		ops[0] = plumbing.WithJobKey(ops[0], o.key, min(max(delay, 0)+o.keep, DelayMax))
	}
	return ops, nil
}

// Retry returns the item to the queue, where no consumer receives it before delay has passed. It
// then goes behind the waiting items of its priority; without a delay it keeps its place. Its path
// changes, but it keeps its [Delivery.ID], its ACL and its count of deliveries, which includes this
// one. A job that keeps retrying therefore uses up [WorkerOptions.MaxAttempts].
//
// Retry ends the delivery and fails as [Delivery.Ack] does. If the item's ACL has digest entries
// that the caller may not read, the item cannot be recreated under a new name. It then keeps its
// path and its place in the queue, and the delay adds one to its delivery count.
func (d *Delivery) Retry(ctx context.Context, delay time.Duration) error {
	d.triedToEnd.Store(true)
	ops, err := d.queue.retryOps(ctx, d.Path(), delay)
	if err != nil {
		return err
	}
	_, err = d.end(ctx, ops)
	return err
}

// retryOps returns the operations of [Delivery.Retry] for the item with the given [Item.Claim]. The
// caller must put a check of the claim node's czxid before these operations in the transaction.
// retryOps fails with [ErrLost] if the item is gone.
func (q *Queue) retryOps(ctx context.Context, claim string, delay time.Duration) ([]client.Op, error) {
	if err := errors.Join(q.checkClaim("retry", claim), q.checkDelay("retry", delay)); err != nil {
		return nil, err
	}
	if delay <= 0 {
		return []client.Op{client.DeleteOp(claim)}, nil
	}
	item, err := queueitem.Read(ctx, q.c, nodepath.Parent(claim))
	if errors.Is(err, client.ErrNoNode) {
		err = ErrLost
	}
	if err != nil {
		return nil, failed("retry", q.path, err)
	}
	return item.RetryOps(delay), nil
}

func (q *Queue) checkDelay(op string, delay time.Duration) error {
	if delay > DelayMax {
		detail := fmt.Sprintf("delay %v exceeds 34 years", delay)
		return &Error{Op: op, Path: q.path, Err: client.ErrBadArguments, Detail: detail}
	}
	return nil
}
