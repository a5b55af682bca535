package gateway

import (
	"cmp"
	"context"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

var (
	refundParam = param{"refund", "do not count this delivery as an attempt; the item goes behind the waiting ones", openapi.Boolean}
	moveParam   = param{"to", "name of the queue to which the item moves, with its ID, data, priority and ACL", openapi.String}
)

type movedJSON struct {
	Path string `json:"path"` // the item's new path
	ID   string `json:"id"`   // its ID, which has not changed
}

func postRelease(r *request) error {
	if _, err := r.ackOp(); err != nil {
		return err
	}
	delay, delays, delayErr := value(r, delayParam.name, parseDelay)
	refunds, err := r.flag(refundParam.name)
	if err := cmp.Or(delayErr, err); err != nil {
		return err
	}
	switch moves := r.query.Has(moveParam.name); {
	case moves && (delays || refunds):
		return problem.BadRequest("to cannot be combined with delay or refund")
	case moves:
		return r.moveItem()
	case refunds && delays:
		_, err = r.endClaim(func(ctx context.Context, c queueitem.Claim) (string, error) {
			return stateDelayed, c.Postpone(ctx, delay)
		})
	case refunds:
		_, err = r.endClaim(func(ctx context.Context, c queueitem.Claim) (string, error) { return stateReady, c.Skip(ctx) })
	case delay > 0:
		_, err = r.endClaim(func(ctx context.Context, c queueitem.Claim) (string, error) { return stateDelayed, c.Retry(ctx, delay) })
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
	to, err := r.targetQueue(queueitem.QueueOf(nodepath.Parent(r.hold.path)))
	if err != nil {
		return err
	}
	var path string
	result, err := r.endClaim(func(ctx context.Context, c queueitem.Claim) (_ string, err error) {
		path, err = c.Move(ctx, to)
		return stateReady, err
	})
	switch {
	case err != nil:
		return err
	case result.State == stateRepeated:
		return r.replyEmpty(http.StatusNoContent)
	}
	return r.reply(http.StatusOK, movedJSON{path, queueitem.ID(path)})
}
