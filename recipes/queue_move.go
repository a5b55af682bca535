package recipes

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// Move atomically removes the item from its queue and adds it to the queue named to, as in
// [NewQueue]. It returns the item's ID. The item keeps its ID, data, priority, ACL and errors, and
// its delivery count starts over. It does not count as failed there; see [Delivery.Fail].
//
// Move ends the delivery and fails as [Delivery.Ack] does. It fails with [client.ErrNoAuth] if the
// item's ACL has digest entries that the caller may not read.
func (d *Delivery) Move(ctx context.Context, to string) (string, error) {
	d.triedToEnd.Store(true)
	to = layout.PathOf(layout.QueuesRoot, to)
	if err := d.queue.checkTarget("move", to); err != nil {
		return "", err
	}
	var path string
	err := d.endAs(ctx, "move", func(c queueitem.Claim) (err error) {
		path, err = c.Move(ctx, to)
		return err
	})
	if err != nil {
		return "", err
	}
	return queueitem.ID(path), nil
}

// Move is like [Delivery.Move] for a waiting, delayed or failed item, which does not count as failed
// in its new queue. The item keeps its remaining delay, as measured by the local clock. See
// [Queue.Cancel] for the format of id and the errors.
func (q *Queue) Move(ctx context.Context, id, to string) (string, error) {
	to = layout.PathOf(layout.QueuesRoot, to)
	if err := q.checkTarget("move", to); err != nil {
		return "", err
	}
	return q.move(ctx, "move", id, func(string) (string, error) { return to, nil })
}

// move moves an unclaimed item to the queue that target returns for its path.
func (q *Queue) move(ctx context.Context, op, id string, target func(path string) (string, error)) (string, error) {
	for retry := newBackoff(); ; {
		var to string
		path, err := q.locate(ctx, id)
		if err == nil {
			to, err = target(path)
		}
		if err != nil {
			return "", failed(op, q.path, err)
		}
		moved, err := q.moveUnclaimed(ctx, path, to)
		if !errors.Is(err, errItemChanged) {
			return moved, failed(op, q.path, err)
		}
		if _, err := retry.wait(ctx); err != nil {
			return "", failed(op, q.path, err)
		}
	}
}

var errItemChanged = errors.New("the item has changed")

func (q *Queue) moveUnclaimed(ctx context.Context, path, to string) (string, error) {
	notDue := nodepath.Join(path, queueitem.NotDueName)
	timer, delayed, err := q.c.Exists(ctx, notDue, local)
	if err != nil {
		return "", err
	}
	ops := []client.Op{client.AbsentOp(nodepath.Join(path, claimName)), client.AbsentOp(notDue)}
	var delay time.Duration
	if delayed {
		ops[1] = client.DeleteOp(notDue)
		delay = time.Until(time.UnixMilli(timer.MtimeMS + timer.TTLMS))
	}
	item, err := queueitem.Read(ctx, q.c, path)
	if errors.Is(err, client.ErrNoNode) {
		return "", errItemChanged
	} else if err != nil {
		return "", err
	}
	move, err := item.MoveOps(to, min(delay, DelayMax))
	if err != nil {
		return "", err
	}
	results, err := q.write(ctx, append(ops, move...)...)
	if err == nil {
		return queueitem.ID(strings.TrimSuffix(results[len(results)-1].Path, "/"+queueitem.NotDueName)), nil
	}
	switch rejected, ok := err.(*client.Error); {
	case !ok || !isConflict(err) || rejected.Index > len(ops):
		return "", err
	case rejected.Index == 0:
		return "", fmt.Errorf("%w: a consumer has claimed the item %s", ErrHeld, nodepath.Name(path))
	}
	return "", errItemChanged
}

// checkTarget returns an error unless to is a valid destination queue for q's items.
func (q *Queue) checkTarget(op, to string) error {
	if _, err := q.c.Chroot(to); err != nil || !queueitem.CanMove(q.path, to) {
		detail := fmt.Sprintf("%q is not the path of another queue", to)
		return &Error{Op: op, Path: q.path, Err: client.ErrBadArguments, Detail: detail}
	}
	return nil
}
