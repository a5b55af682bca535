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

// Cancel removes a waiting, delayed or failed item. id is the path that [Queue.Put] returned, or its
// last component. Cancel fails with [ErrHeld] if a consumer has claimed the item, and with
// [client.ErrNoNode] if the queue has no such item that meets the guards. It also deletes the
// item's [Key], unless the item has moved from another queue.
func (q *Queue) Cancel(ctx context.Context, id string, guards ...client.WriteOption) error {
	for tried := ""; ; {
		path, err := q.locate(ctx, id)
		if err == nil && path == tried {
			err = fmt.Errorf("%w: the item %s does not match the given data or guard", client.ErrNoNode, nodepath.Name(id))
		}
		if err != nil {
			return failed("cancel", q.path, err)
		}
		_, err = q.write(ctx, client.CheckOp(path, guards...),
			client.AbsentOp(nodepath.Join(path, claimName)), client.DeleteTreeOp(path))
		switch {
		case err == nil:
			queueitem.ForgetFailures(ctx, q.c, path)
			return nil
		case errors.Is(err, client.ErrNodeExists):
			return failed("cancel", q.path, fmt.Errorf("%w: a consumer has claimed the item %s", ErrHeld, nodepath.Name(id)))
		case !isConflict(err):
			return failed("cancel", q.path, err)
		}
		tried = path // look again, because the item may have been renamed
	}
}

// locate returns the current path of an item. id is its ID or path, or the last component of either.
//
// It looks under the original name first, which an item never gets back. It looks among the retry
// names twice, because a concurrent requeue can move an item from the failed names to those.
func (q *Queue) locate(ctx context.Context, id string) (string, error) {
	name := id[strings.LastIndexByte(id, '/')+1:]
	given, _ := queueitem.Unfailed(nodepath.Join(q.items(), name))
	if sequence(nodepath.Name(given)) == "" || name != id && !strings.HasPrefix(id, "/") {
		return "", fmt.Errorf("%w: invalid item ID %q", client.ErrBadArguments, id)
	}
	wanted := queueitem.ID(given)
	if name != id {
		wanted = queueitem.ID(id)
	}
	original := nodepath.Join(q.items(), nodepath.Name(wanted))
	if _, there, err := q.c.Exists(ctx, original, freshest(q.c)); err != nil || there && original == wanted {
		return original, err
	}
	namesakes := map[string]string{} // paths by ID, of the items from other queues that have the name
	retried := nodepath.Name(wanted) + layout.RetryInfix
	for _, prefix := range []string{retried, queueitem.FailedPrefix + retried, retried} {
		for child, err := range q.children(ctx, prefix, q.ownServer()) {
			path := nodepath.Join(q.items(), child.Name)
			if err != nil || queueitem.ID(path) == wanted {
				return path, err
			}
			if name == nodepath.Name(wanted) && name == id {
				namesakes[queueitem.ID(path)] = path
			}
		}
	}
	if len(namesakes) > 1 {
		return "", fmt.Errorf("%w: several items are named %s; give the whole ID", client.ErrBadArguments, name)
	}
	for _, path := range namesakes {
		return path, nil
	}
	return "", fmt.Errorf("%w: the item %s is not in the queue", client.ErrNoNode, name)
}

// ownServer returns the level for a query's reads after its first; see [freshest].
func (q *Queue) ownServer() client.ReadOption {
	if q.c.Level() == client.Stale {
		return freshest(q.c)
	}
	return local
}
