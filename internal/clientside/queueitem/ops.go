package queueitem

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

const (
	// refundsMax is how many of an item's deliveries can be refunded, so that an item that stops its
	// workers eventually fails. The item's version counts them.
	refundsMax = 10

	// versionModulus removes what a restore or promotion adds to versions, by default a multiple
	// of a million.
	versionModulus = 100
)

var errHiddenHashes = fmt.Errorf("%w: copying the item's ACL needs its admin permission", client.ErrNoAuth)

// PutOps returns the operations that add an item to queue. The name of a delayed item is derived
// from key, or random if key is empty.
func PutOps(queue, key string, delay time.Duration, data []byte, priority int) []client.Op {
	items := nodepath.Join(queue, layout.ItemsName)
	if delay <= 0 {
		prefix := nodepath.Join(items, fmt.Sprintf("%03d-", priority))
		return []client.Op{client.CreateOp(prefix, data, client.Sequential(), client.ContainerParents())}
	}
	if key == "" {
		key = rand.Text()
	}
	path := nodepath.Join(items, fmt.Sprintf("%03d%s%s", priority, delayedInfix, digest(key)))
	return []client.Op{createOp(path, data, nil), delayOp(path, delay, nil)}
}

func createOp(path string, data []byte, acl access.List) client.Op {
	return client.CreateOp(path, data, client.ContainerParents(), client.WithACL(acl))
}

func delayOp(item string, delay time.Duration, acl access.List) client.Op {
	roundedUp := (delay + time.Millisecond - 1).Truncate(time.Millisecond)
	return client.CreateOp(nodepath.Join(item, NotDueName), nil, client.TTL(roundedUp), client.WithACL(acl))
}

// An Item is what is needed to recreate a queue item under another name.
//
// A transaction that ends a claim must first check the czxid of the claim node, and only then apply
// the operations that Item's methods return.
type Item struct {
	path string
	data []byte
	stat client.Stat
	acl  access.List
}

// Read returns the item at path. It fails with [client.ErrNoNode] if the item is gone.
func Read(ctx context.Context, c *client.Client, path string) (Item, error) {
	node, err := c.Get(ctx, path, client.AtLevel(client.Linearizable))
	if err != nil {
		return Item{}, err
	}
	item := Item{path: path, data: node.Data, stat: node.Stat}
	acl, _, err := c.ACL(ctx, path, client.AtLevel(client.Session))
	// Make the ACL non-nil even if it is empty. If it were nil, a client that has a default ACL
	// would apply that default to the copy of the item.
	item.acl = append(access.List{}, acl...)
	return item, err
}

// hidesHashes reports whether the server has withheld part of the ACL, which therefore cannot be
// copied.
func (i Item) hidesHashes() bool { return plumbing.HidesHashes(i.acl) }

func (i Item) releaseOp() client.Op { return client.DeleteOp(nodepath.Join(i.path, layout.ClaimName)) }

// refunds returns how many of the item's deliveries were refunded.
func (i Item) refunds() int64 {
	if n := i.stat.Version % versionModulus; n <= refundsMax {
		return n
	}
	return 0 // something else has raised the version
}

// replaceOps replaces the item and its claim with a childless copy at path. children is the number
// of children that the copy appears to have had.
func (i Item) replaceOps(path string, children, refunds int64) []client.Op {
	return []client.Op{
		client.DeleteTreeOp(i.path, client.IfMzxid(i.stat.Mzxid)),
		plumbing.WithCounters(createOp(path, i.data, i.acl), children, refunds),
	}
}

// delayOps replaces the item and its claim with a delayed copy that has had the given deliveries.
func (i Item) delayOps(deliveries int64, delay time.Duration) []client.Op {
	stem, _ := Split(i.path)
	path := retryPath(stem, deliveries)
	return append(i.replaceOps(path, 0, i.refunds()), delayOp(path, delay, i.acl))
}

// RetryOps returns the operations that end the item's claim and delay it. If its ACL cannot be
// copied, the item stays in place and the delay counts as a delivery.
func (i Item) RetryOps(delay time.Duration) []client.Op {
	if i.hidesHashes() {
		return []client.Op{i.releaseOp(), delayOp(i.path, delay, nil)}
	}
	return i.delayOps(Attempt(i.path, i.stat), delay)
}

// postponeOps is like [Item.RetryOps], but the delivery does not count.
func (i Item) postponeOps(delay time.Duration) ([]client.Op, error) {
	if i.hidesHashes() {
		return nil, errHiddenHashes
	}
	return i.delayOps(Attempt(i.path, i.stat)-1, max(delay, time.Millisecond)), nil
}

// refundOps is like [Item.skipOps] for a worker that stops. After refundsMax refunds, the delivery
// counts as an interrupted attempt.
func (i Item) refundOps() []client.Op {
	attempt := Attempt(i.path, i.stat)
	if i.refunds() == refundsMax {
		return i.returnOps(attempt+1, refundsMax)
	}
	return i.returnOps(attempt, i.refunds()+1)
}

// skipOps returns the operations that end the item's claim without counting the delivery.
func (i Item) skipOps() []client.Op { return i.returnOps(Attempt(i.path, i.stat), i.refunds()) }

// returnOps ends the item's claim, so that its next delivery is the given attempt. The item goes
// behind the waiting items of its priority, and keeps up to [SuspectInterruptions] of its
// interruptions. If its ACL cannot be copied, it is only released.
func (i Item) returnOps(attempt, refunds int64) []client.Op {
	if i.hidesHashes() {
		return []client.Op{i.releaseOp()}
	}
	stem, _ := Split(i.path)
	interruptions := min(Interruptions(i.path, attempt), SuspectInterruptions)
	// [Attempt] expects one child for the delay node that the name implies, and one per interruption.
	return i.replaceOps(retryPath(stem, attempt-1-interruptions), 1+interruptions, refunds)
}

// failOps returns the operations that end the item's claim and mark it as failed. They add no node
// and no data, so they succeed at a full quota.
func (i Item) failOps(attempts int64) []client.Op {
	stem, _ := Split(i.path)
	return []client.Op{i.releaseOp(), client.MoveTreeOp(i.path, failedPath(retryPath(stem, attempts)))}
}

// handOverOps returns the operations that end the item's claim and recreate it at path.
func (i Item) handOverOps(path string) ([]client.Op, error) {
	ops, err := i.moveOps(path, 0)
	return append([]client.Op{i.releaseOp()}, ops...), err
}

// MoveOps returns the operations that put the item into queue, which may be its own, with its ID and
// no deliveries. The item must have no children when they are applied.
func (i Item) MoveOps(queue string, delay time.Duration) ([]client.Op, error) {
	return i.moveOps(movedPath(i.path, queue, queue), delay)
}

func movedPath(item, queue, from string) string { return retryPath(stemIn(queue, ID(item), from), 0) }

func (i Item) moveOps(path string, delay time.Duration) ([]client.Op, error) {
	if i.hidesHashes() {
		return nil, errHiddenHashes
	}
	ops := []client.Op{client.DeleteOp(i.path, client.IfMzxid(i.stat.Mzxid))}
	// Create the queue's nodes in a separate operation, so that they do not get the item's ACL.
	if len(i.acl) > 0 {
		ops = append(ops, client.CreateOp(nodepath.Parent(path), nil, client.Container(), client.ContainerParents(), client.IfAbsent()))
	}
	if delay > 0 {
		return append(ops, createOp(path, i.data, i.acl), delayOp(path, delay, i.acl)), nil
	}
	// The counter stands for the delay node that the name implies.
	return append(ops, plumbing.WithCounters(createOp(path, i.data, i.acl), 1, 0)), nil
}

// CanMove reports whether the items of one queue may move to another.
func CanMove(from, to string) bool {
	return to != from && !nodepath.Within(to, nodepath.Join(from, layout.ItemsName))
}
