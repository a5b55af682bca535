package recipes

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// Cancel removes a waiting or delayed item, even if it has been retried. id is the path that
// [Queue.Put] returned, or its last component. Cancel fails with [ErrHeld] if a consumer has
// claimed the item, and with [client.ErrNoNode] if the queue has no such item that meets the
// guards.
func (q *Queue) Cancel(ctx context.Context, id string, guards ...client.WriteOption) error {
	return q.CancelThrough(ctx, q.c.Multi, id, guards...)
}

// CancelThrough is like [Queue.Cancel], but writes through commit, which it may call more than
// once.
func (q *Queue) CancelThrough(ctx context.Context, commit CommitFunc, id string, guards ...client.WriteOption) error {
	path, err := q.itemPath("cancel", strings.TrimPrefix(id, q.items()+"/"))
	if err != nil {
		return err
	}
	id, _ = queueitem.Split(path)
	for tried := ""; ; tried = path {
		path, err = q.locate(ctx, id)
		switch {
		case err != nil:
		case path == "":
			err = fmt.Errorf("%w: the item %s is not in the queue", client.ErrNoNode, nodepath.Name(id))
		case path == tried:
			err = fmt.Errorf("%w: the item %s does not match the given data or guard", client.ErrNoNode, nodepath.Name(id))
		}
		if err != nil {
			return failed("cancel", q.path, err)
		}
		_, err = commit(ctx, client.CheckOp(path, guards...),
			client.AbsentOp(nodepath.Join(path, claimName)), client.DeleteTreeOp(path))
		if errors.Is(err, client.ErrNodeExists) {
			err = fmt.Errorf("%w: a consumer has claimed the item %s", ErrHeld, nodepath.Name(id))
		}
		if !isConflict(err) { // on a conflict, look again: Retry may have renamed the item
			return failed("cancel", q.path, err)
		}
	}
}

// locate returns the current path of the item with the given ID, or "". It looks for the item under
// its original name first and under a retry name second. [Delivery.Retry] never restores the
// original name, so this order cannot miss an item that is renamed concurrently.
func (q *Queue) locate(ctx context.Context, id string) (string, error) {
	if _, there, err := q.c.Exists(ctx, id, linearizable); there || err != nil {
		return id, err
	}
	retried := nodepath.Name(id) + layout.RetryInfix
	page, err := q.c.ChildrenPage(ctx, q.items(), retried, 1, local)
	if errors.Is(err, client.ErrNoNode) {
		return "", nil
	}
	if len(page.Children) == 0 || !strings.HasPrefix(page.Children[0].Name, retried) {
		return "", err
	}
	return nodepath.Join(q.items(), page.Children[0].Name), nil
}
