package queueitem

import (
	"context"
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// AcksMax and TakesMax limit the items that one transaction acknowledges and claims. They cost two
// and three of its 1000 operations each.
const (
	AcksMax  = 256
	TakesMax = 128
)

var errInterrupted = errors.New("the worker crashed or lost its session")

// A Claim is a delivery that is about to end. Its methods are the rules that Go's worker and the
// HTTP gateway share. If one fails, it can be called again.
type Claim struct {
	Client *client.Client
	Item   string      // the item's path
	Fence  client.Zxid // the transaction that created the claim node

	// End applies ops after [Claim.CheckOp]. If that check fails, it returns Lost.
	End  func(ctx context.Context, ops []client.Op) error
	Lost error

	// Warn reports a problem that does not keep the delivery from ending.
	Warn func(problem string, err error)
}

// CheckOp returns an operation that fails unless the item is still claimed.
func (c Claim) CheckOp() client.Op {
	return client.CheckOp(nodepath.Join(c.Item, layout.ClaimName), client.IfCzxid(c.Fence))
}

func (c Claim) read(ctx context.Context) (Item, error) {
	item, err := Read(ctx, c.Client, c.Item)
	if errors.Is(err, client.ErrNoNode) {
		err = c.Lost
	}
	return item, err
}

// replace reads the item and ends the claim with the operations that build returns for it.
func (c Claim) replace(ctx context.Context, build func(Item) ([]client.Op, error)) error {
	item, err := c.read(ctx)
	if err != nil {
		return err
	}
	ops, err := build(item)
	if err != nil {
		return err
	}
	return c.End(ctx, ops)
}

// Retry applies [Item.RetryOps].
func (c Claim) Retry(ctx context.Context, delay time.Duration) error {
	return c.replace(ctx, func(i Item) ([]client.Op, error) { return i.RetryOps(delay), nil })
}

// Refund returns the item without counting the delivery, unless it has had too many refunds.
func (c Claim) Refund(ctx context.Context) error {
	return c.replace(ctx, func(i Item) ([]client.Op, error) { return i.refundOps(), nil })
}

// Skip is like Refund, but has no limit. It is for a consumer that chooses to return the item.
func (c Claim) Skip(ctx context.Context) error {
	return c.replace(ctx, func(i Item) ([]client.Op, error) { return i.skipOps(), nil })
}

// Postpone delays the item without counting the delivery.
func (c Claim) Postpone(ctx context.Context, delay time.Duration) error {
	return c.replace(ctx, func(i Item) ([]client.Op, error) { return i.postponeOps(delay) })
}

// Move moves the item to queue, and returns its new path.
func (c Claim) Move(ctx context.Context, queue string) (path string, _ error) {
	path = movedPath(c.Item, queue, queue)
	return path, c.replace(ctx, func(i Item) ([]client.Op, error) { return i.handOverOps(path) })
}

// Fail stores cause, unless it is nil, and fails the item for good. See [Policy].FailedQueue.
func (c Claim) Fail(ctx context.Context, cause error, failedQueue string) error {
	item, err := c.read(ctx)
	if err != nil {
		return err
	}
	attempt := Attempt(item.path, item.stat)
	if err := c.record(ctx, item, attempt, cause); err != nil {
		return err
	}
	return c.fail(ctx, item, attempt, failedQueue)
}

// PutBack stores cause and delays the item, or fails it after its last attempt. An item that cannot
// be failed is delayed too, so that it does not block the others. cause is nil for an exhausted item.
func (c Claim) PutBack(ctx context.Context, cause error, p Policy) (failed bool, _ error) {
	item, err := c.read(ctx)
	if err != nil {
		return false, err
	}
	attempt := Attempt(item.path, item.stat)
	used := attempt
	if cause == nil && p.IsExhausted(attempt) {
		used--
		if Interruptions(item.path, attempt) > 0 {
			cause = errInterrupted
		}
	}
	if err := c.record(ctx, item, used, cause); err != nil {
		return false, err
	}
	if attempt >= p.MaxAttempts {
		err := c.fail(ctx, item, used, p.FailedQueue)
		switch {
		case !c.IsRejection(err):
			return err == nil, err
		case p.FailedQueue != "":
			c.Warn("cannot move job to the failed queue "+p.FailedQueue, err)
		default:
			c.Warn("cannot mark job as failed", err)
		}
	}
	return false, c.End(ctx, item.RetryOps(p.DelayAfter(attempt)))
}

func (c Claim) record(ctx context.Context, item Item, attempt int64, cause error) error {
	if cause == nil {
		return nil
	}
	err := c.storeFailure(ctx, item, Failure{attempt, time.Now().UnixMilli(), cause.Error()})
	if c.IsRejection(err) {
		c.Warn("cannot store the job's error", err)
		return nil
	}
	return err
}

func (c Claim) fail(ctx context.Context, item Item, attempts int64, failedQueue string) error {
	if failedQueue == "" {
		return c.End(ctx, item.failOps(attempts))
	}
	ops, err := item.handOverOps(movedPath(item.path, failedQueue, QueueOf(item.path)))
	if err != nil {
		return err
	}
	return c.End(ctx, ops)
}

// IsRejection reports whether err means that a write had no effect and would fail again, although
// the item may still be claimed.
func (c Claim) IsRejection(err error) bool {
	_, rejected := err.(*client.Error)
	// A full cluster may stay full until its jobs have ended, so waiting for space is no option.
	lasting := !client.Retryable(err) || errors.Is(err, client.ErrNoSpace)
	return rejected && lasting && !client.Unknown(err) && !errors.Is(err, client.ErrSessionExpired) || errors.Is(err, errHiddenHashes)
}
