package gateway

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

var (
	refundParam = param{"refund", "do not count this delivery as an attempt; the item goes behind the waiting ones", booleanSchema}
	moveParam   = param{"to", "name of the queue to which the item moves, with its data, priority and ACL", stringSchema}
)

func postRelease(r *request) error {
	if _, err := r.ackOp(); err != nil {
		return err
	}
	delay, delays, delayErr := value(r, delayParam.name, parseDelay)
	refunds, err := r.flag(refundParam.name)
	if err := cmp.Or(delayErr, err); err != nil {
		return err
	}
	moves := r.query.Has(moveParam.name)
	switch {
	case delays && refunds, moves && (delays || refunds):
		return badRequest("delay, refund and to are mutually exclusive")
	case moves:
		return r.moveItem()
	case refunds:
		_, err = r.replaceItem(func(item queueitem.Item) ([]client.Op, error) { return item.RefundOps(), nil })
	case delay > 0:
		_, err = r.replaceItem(func(item queueitem.Item) ([]client.Op, error) { return item.RetryOps(delay), nil })
	default:
		_, err = r.writeOne(client.DeleteOp(r.hold.path))
		err = r.releaseDenied(err, r.hold.path, r.hold.fence, r.hold.lost())
	}
	if err != nil {
		return err
	}
	return r.replyEmpty(http.StatusNoContent)
}

// moveItem moves the item that the request holds to another queue.
func (r *request) moveItem() error {
	from, fromErr := r.queue()
	to, err := namedPath("queue", layout.QueuesRoot, r.query.Get(moveParam.name))
	if err := cmp.Or(fromErr, err); err != nil {
		return err
	}
	if !queueitem.CanMove(from, to) {
		return badRequest("to: want a queue other than %s", from)
	}
	results, err := r.replaceItem(func(item queueitem.Item) ([]client.Op, error) {
		ops, err := item.MoveOps(to, 0)
		return append([]client.Op{client.DeleteOp(r.hold.path)}, ops...), err
	})
	if err != nil {
		return err
	}
	if len(results) == 0 {
		// This is a retry. The cluster records that the first attempt succeeded, but not the moved
		// item's new ID.
		return r.replyEmpty(http.StatusNoContent)
	}
	return r.reply(http.StatusOK, pathJSON{queueitem.MovedID(results)})
}

// replaceItem reads the item that the request has claimed, and applies the operations that build
// returns for it. results is empty if an earlier request with the same idempotency key has already
// applied them.
func (r *request) replaceItem(build func(queueitem.Item) ([]client.Op, error)) (results []client.Result, err error) {
	path := nodepath.Parent(r.hold.path)
	if err := r.expect(r.shared.peer().ValueBytes(r.absolute(path))); err != nil {
		return nil, err
	}
	_, err = r.once(func(commit recipes.CommitFunc) error {
		item, err := queueitem.Read(r.ctx, r.client, path)
		if errors.Is(err, client.ErrNoNode) {
			return recipes.ErrLost
		} else if err != nil {
			return err
		}
		ops, err := build(item)
		if err == nil {
			results, err = commit(r.ctx, ops...)
		}
		return err
	})
	if errors.Is(err, recipes.ErrLost) || errors.Is(err, errCompleted) {
		return nil, r.hold.lost()
	}
	return results, err
}
