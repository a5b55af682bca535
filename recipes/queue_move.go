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
)

// Move atomically removes the item from its queue and adds it to the queue whose path is to. It
// returns the item's new ID. The item keeps its data, priority and ACL, and its delivery count
// starts over.
//
// Move ends the delivery and fails as [Delivery.Ack] does. It fails with [client.ErrNoAuth] if the
// item's ACL has digest entries that the caller may not read.
func (d *Delivery) Move(ctx context.Context, to string) (string, error) {
	d.triedToEnd.Store(true)
	q := d.queue
	if err := q.checkTarget("move", to); err != nil {
		return "", err
	}
	item, err := q.readClaimed(ctx, d.item.path)
	if err != nil {
		return "", failed("move", q.path, err)
	}
	ops, err := item.MoveOps(to, 0)
	if err != nil {
		return "", failed("move", q.path, err)
	}
	results, err := d.end(ctx, append([]client.Op{client.DeleteOp(d.Path())}, ops...))
	if err != nil {
		return "", err
	}
	return queueitem.MovedID(results), nil
}

// Move is like [Delivery.Move] for a waiting or delayed item. The item keeps its remaining delay,
// as measured by the local clock. See [Queue.Cancel] for the format of id and the errors.
func (q *Queue) Move(ctx context.Context, id, to string) (string, error) {
	path, err := q.itemPath("move", strings.TrimPrefix(id, q.items()+"/"))
	if err == nil {
		err = q.checkTarget("move", to)
	}
	if err != nil {
		return "", err
	}
	id, _ = queueitem.Split(path)
	for retry := newBackoff(); ; {
		path, err := q.locate(ctx, id)
		if err == nil && path == "" {
			err = fmt.Errorf("%w: the item %s is not in the queue", client.ErrNoNode, nodepath.Name(id))
		}
		if err != nil {
			return "", failed("move", q.path, err)
		}
		moved, err := q.moveUnclaimed(ctx, path, to)
		if !errors.Is(err, errItemChanged) {
			return moved, failed("move", q.path, err)
		}
		if _, err := retry.wait(ctx); err != nil {
			return "", failed("move", q.path, err)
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
	results, err := q.c.Multi(ctx, append(ops, move...)...)
	if err == nil {
		return queueitem.MovedID(results), nil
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
