package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
)

// An Item is a queue item that a session has claimed. It is to a [Delivery] what a [Ticket] is to a
// [Hold]: it runs no goroutine and does not detect the loss of its claim. Deleting the node at
// Claim requeues the item.
//
// Unstable: not for applications; it may change in any release.
type Item struct {
	Path    string      // see [Delivery.ItemPath]
	Claim   string      // the path of the ephemeral node
	Fence   client.Zxid // the transaction that created Claim
	Data    []byte
	Attempt int64 // see [Delivery.Attempt]
}

// ID returns the path that [Queue.Put] returned for the item.
func (i Item) ID() string { return queueitem.ID(i.Path) }

// TakeFor is like [Queue.Take], or like [Queue.TryTake] if wait is false, but claims the item on
// behalf of another session by writing the claim through commit. The consumer and ticket nodes,
// which are needed only during the call, belong to the session of q's client, so they do not
// outlive this process.
//
// Unstable: not for applications; it may change in any release.
func (q *Queue) TakeFor(ctx context.Context, wait bool, commit CommitFunc) (Item, error) {
	taken, _, err := q.ExchangeFor(ctx, Exchange{Take: 1, Wait: wait}, commit)
	if len(taken) == 0 {
		return Item{}, cmp.Or(err, failed("take", q.path, ErrEmpty))
	}
	return taken[0], nil
}

// Claimed returns the item that the client's session claimed in transaction fence. It fails with
// [ErrLost] if that claim no longer exists.
//
// Unstable: not for applications; it may change in any release.
func (q *Queue) Claimed(ctx context.Context, fence client.Zxid) (Item, error) {
	items, err := q.AllClaimed(ctx, fence)
	if len(items) == 0 {
		return Item{}, cmp.Or(err, failed("take", q.path, ErrLost))
	}
	return items[0], nil
}

// AllClaimed returns the items that the client's session claimed in transaction fence and still
// holds.
//
// Unstable: not for applications; it may change in any release.
func (q *Queue) AllClaimed(ctx context.Context, fence client.Zxid) (items []Item, _ error) {
	claims, err := q.c.Ephemerals(ctx, q.items(), linearizable)
	if err != nil {
		return nil, failed("take", q.path, err)
	}
	for _, claim := range claims {
		path := nodepath.Parent(claim)
		found, _, err := q.c.MultiRead(ctx, []client.ReadOp{client.ExistsOf(claim), client.GetOf(path)}, local)
		if err == nil && found[0].Stat.Czxid == fence {
			items = append(items, Item{Path: path, Claim: claim, Fence: fence, Data: found[1].Data, Attempt: queueitem.Attempt(path, found[1].Stat)})
			err = found[1].Err
		} else if err == nil && !errors.Is(found[0].Err, client.ErrNoNode) {
			err = found[0].Err
		}
		if err != nil {
			return nil, failed("take", q.path, err)
		}
	}
	return items, nil
}

// AckOp returns the operation that removes the item with the given [Item.Claim]. The caller must
// put a check of the claim node's czxid before this operation in the transaction.
//
// Unstable: not for applications; it may change in any release.
func (q *Queue) AckOp(claim string) (client.Op, error) {
	if err := q.checkClaim("ack", claim); err != nil {
		return client.Op{}, err
	}
	return client.DeleteTreeOp(nodepath.Parent(claim)), nil
}

func (q *Queue) checkClaim(op, claim string) error {
	if nodepath.Name(claim) != claimName || nodepath.Parent(nodepath.Parent(claim)) != q.items() {
		return failed(op, q.path, fmt.Errorf("%w: %q is not a claim in this queue", client.ErrBadArguments, claim))
	}
	return nil
}
