package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// A Failure is the error that ended one of an item's attempts.
type Failure struct {
	Attempt int64
	Time    time.Time // by the clock of the worker, or of its server if it uses HTTP
	Error   string    // the first kibibyte of the message
}

// Failures returns up to five of the latest errors of the item with the given ID, oldest first. They
// are kept until the item is acknowledged or canceled, but at most 30 days after the last one. They
// are also deleted if another write needs their space.
func (q *Queue) Failures(ctx context.Context, id string) ([]Failure, error) {
	if !strings.Contains(id, "/") { // the item may have come from another queue
		path, err := q.locate(ctx, id)
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return nil, failed("failures", q.path, err)
		}
		id = cmp.Or(path, q.fullID(id))
	}
	record, err := q.c.Get(ctx, queueitem.FailuresPath(id), freshest(q.c))
	if errors.Is(err, client.ErrNoNode) {
		return nil, nil
	}
	return parseFailures(record.Data), failed("failures", q.path, err)
}

func parseFailures(record []byte) (failures []Failure) {
	for _, f := range queueitem.ParseFailures(record) {
		failures = append(failures, Failure{f.Attempt, time.UnixMilli(f.TimeMS), f.Error})
	}
	return failures
}

// Failed is like [Queue.Items] for the items that [Queue.Requeue] accepts: those in the state
// [ItemFailed], and those that came to q as their [WorkerOptions.FailedQueue]. Unless q has some of
// the latter, Failed reads only the names of the other items, and takes no snapshot.
func (q *Queue) Failed(ctx context.Context) iter.Seq2[ItemInfo, error] {
	return func(yield func(ItemInfo, error) bool) {
		list := q.failedInPlace
		switch found, err := q.hasFailedElsewhere(ctx); {
		case err != nil:
			yield(ItemInfo{}, failed("list", q.path, err))
			return
		case found:
			list = q.Items
		}
		for item, err := range list(ctx) {
			if (err != nil || queueitem.HasFailed(item.Path)) && !yield(item, err) {
				return
			}
		}
	}
}

// hasFailedElsewhere reports whether an item came to q as its failed queue. Such items sort among the
// waiting ones.
func (q *Queue) hasFailedElsewhere(ctx context.Context) (bool, error) {
	for child, err := range q.children(ctx, "") {
		switch {
		case err != nil || isOwn(child):
			return false, err
		case strings.Contains(child.Name, layout.OriginMark) && queueitem.From(nodepath.Join(q.items(), child.Name)) != "":
			return true, nil
		}
	}
	return false, nil
}

func (q *Queue) failedInPlace(ctx context.Context) iter.Seq2[ItemInfo, error] {
	return func(yield func(ItemInfo, error) bool) {
		var last error
		for child, err := range q.children(ctx, queueitem.FailedPrefix, client.WithStats()) {
			switch {
			case err != nil:
				last = err
			case isUnreadable(child):
				last = unreadableError(q.items())
			case !yield(newItemInfo(client.Entry{Path: nodepath.Join(q.items(), child.Name), Stat: child.Stat}), nil):
				return
			}
		}
		if last != nil {
			yield(ItemInfo{}, failed("list", q.path, last))
		}
	}
}

// Fail stores cause, which may be nil, and gives the item no further attempt. The item stays in its
// queue as [ItemFailed], or moves to the [WorkerOptions.FailedQueue] of the worker that took it.
// Fail ends the delivery and fails as [Delivery.Ack] does.
func (d *Delivery) Fail(ctx context.Context, cause error) error {
	return d.endAs(ctx, "fail", func(c queueitem.Claim) error { return c.Fail(ctx, cause, d.queue.failedQueue) })
}

// Postpone is like [Delivery.Retry], but the delivery does not count as an attempt. It fails with
// [client.ErrNoAuth] if the item's ACL has digest entries that the caller may not read.
func (d *Delivery) Postpone(ctx context.Context, delay time.Duration) error {
	d.triedToEnd.Store(true)
	if err := d.queue.checkDelay("postpone", delay); err != nil {
		return err
	}
	return d.endAs(ctx, "postpone", func(c queueitem.Claim) error { return c.Postpone(ctx, delay) })
}

// PutBack does what [Queue.Consume] does when a handler returns cause: it stores the error, and then
// delays the item or, after its last attempt, fails it. It reports whether the item has failed. Pass
// a nil cause for an item that was not processed because its attempt exceeds MaxAttempts.
//
// PutBack ends the delivery and fails as [Delivery.Ack] does. If the item cannot be moved to the
// failed queue, PutBack logs that to [slog.Default] and delays it.
//
// Unstable: not for applications; it may change in any release.
func (d *Delivery) PutBack(ctx context.Context, cause error, options WorkerOptions) (failed bool, _ error) {
	policy, err := options.policy(d.queue)
	if err != nil {
		return false, err
	}
	return d.putBack(ctx, cause, policy)
}

func (d *Delivery) putBack(ctx context.Context, cause error, policy queueitem.Policy) (failed bool, err error) {
	err = d.endAs(ctx, "retry", func(c queueitem.Claim) (err error) {
		failed, err = c.PutBack(ctx, cause, policy)
		return err
	})
	return failed, err
}

// endAs ends the delivery with one of the methods of [queueitem.Claim].
func (d *Delivery) endAs(ctx context.Context, op string, end func(queueitem.Claim) error) error {
	d.triedToEnd.Store(true)
	claim := d.claim(op, func(ctx context.Context, ops []client.Op) error {
		_, err := d.end(ctx, ops)
		return err
	})
	return d.queue.outlastThrottling(ctx, d.Hold, func() error { return end(claim) })
}

func (d *Delivery) claim(op string, end func(context.Context, []client.Op) error) queueitem.Claim {
	return queueitem.Claim{
		Client: d.c, Item: d.item.path, Fence: d.Fence(), End: end, Lost: failed(op, d.queue.path, ErrLost),
		Warn: func(problem string, err error) {
			if !errors.Is(err, queueitem.ErrLevel) || !d.queue.levelLogged.Swap(true) {
				slog.Warn("coxswain: "+problem, "job", d.ID(), "error", err)
			}
		},
	}
}

// Requeue gives a failed item new attempts in the queue where it failed. q is that queue, or the
// [WorkerOptions.FailedQueue] that holds the item. The item keeps its ID and its errors. Requeue
// fails with [client.ErrBadArguments] if the item has not failed, and otherwise like [Queue.Move].
func (q *Queue) Requeue(ctx context.Context, id string) error {
	_, err := q.move(ctx, "requeue", id, func(path string) (string, error) {
		if _, failed := queueitem.Unfailed(path); failed {
			return q.path, nil
		}
		if from := queueitem.From(path); from != "" {
			return from, nil
		}
		return "", fmt.Errorf("%w: the item has not failed, was already retried, or does not record the queue in which it failed", client.ErrBadArguments)
	})
	return err
}
