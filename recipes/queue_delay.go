package recipes

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/internal/writekey"
)

// A delayed item has a TTL node as its child. Consumers, including those of older releases, skip an
// item that has a child and wake when the child is deleted. The item is therefore due when the TTL
// node expires, which depends only on the service's clock.
//
// The delivery count is derived from the number of changes to an item's children, since each
// delivery creates a claim child. Adding delay nodes to an existing item would inflate that count.
// A delayed item is therefore always a new node with exactly one delay node, and its name records
// the number of earlier deliveries:
//
//	500-0000000000-delayed-06180339887498948482  added with a delay; the number makes it unique
//	500-0000000007-retry-0000000003              500-0000000007, returned after its third delivery
const (
	notDueName   = "not-due"
	delayedInfix = "-0000000000" + layout.DelayedInfix
	retryInfix   = layout.RetryInfix
)

// DelayMax is the longest delay of a queue item, about 34 years.
const DelayMax = (1<<40 - 1) * time.Millisecond

// PutAfter is like [Queue.Put], but no consumer receives the item before delay has passed. The
// delay is implemented with a [client.TTL] node, so it may end late but never early. The item then
// goes behind the waiting items of its priority. A negative delay means none, and one above
// [DelayMax] fails with [client.ErrBadArguments].
func (q *Queue) PutAfter(ctx context.Context, delay time.Duration, data []byte, options ...PutOption) (string, error) {
	var key string
	if id, keyed := writekey.Of(ctx); keyed && delay > 0 {
		// Include the data, because other users may use the same idempotency key.
		key = fmt.Sprintf("%q %d %x", id.Key, id.Sequence, sha256.Sum256(data))
	}
	ops, err := q.PutAfterOps(key, delay, data, options...)
	if err != nil {
		return "", err
	}
	results, err := q.c.Multi(droppable(ctx), ops...)
	if err != nil {
		return "", failed("put", q.path, err)
	}
	return results[0].Path, nil
}

// PutAfterOps returns the operations of [Queue.PutAfter] for the caller's transaction. The result
// of the first operation contains the item's path.
//
// The item's name is derived from key, or random if key is empty. Pass a key that is unique to the
// item if the transaction must be the same each time, as under [client.WithIdempotencyKey].
func (q *Queue) PutAfterOps(key string, delay time.Duration, data []byte, options ...PutOption) ([]client.Op, error) {
	priority, err := q.priority(options)
	if err == nil {
		err = q.checkDelay("put", delay)
	}
	if err != nil {
		return nil, err
	}
	return q.putOps(key, delay, data, priority, nil), nil
}

// putOps is like PutAfterOps but does not validate its arguments. A nil acl selects the client's
// default ACL.
func (q *Queue) putOps(key string, delay time.Duration, data []byte, priority int, acl access.List) []client.Op {
	if delay <= 0 {
		prefix := nodepath.Join(q.items(), fmt.Sprintf("%03d-", priority))
		return []client.Op{client.CreateOp(prefix, data, client.Sequential(), client.ContainerParents(), client.WithACL(acl))}
	}
	if key == "" {
		key = rand.Text()
	}
	hash := sha256.Sum256([]byte(key))
	name := fmt.Sprintf("%03d%s%020d", priority, delayedInfix, binary.BigEndian.Uint64(hash[:]))
	return delayedItemOps(nodepath.Join(q.items(), name), data, delay, acl)
}

// Retry returns the item to the queue, where no consumer receives it before delay has passed. It
// then goes behind the waiting items of its priority; without a delay it keeps its place. Its path
// changes, but it keeps its [Delivery.ID], its ACL and its count of deliveries.
//
// Retry ends the delivery and fails as [Delivery.Ack] does. If the item's ACL has digest entries
// that the caller may not read, the item cannot be recreated under a new name. It then keeps its
// path and its place in the queue, and the delay adds one to its delivery count.
func (d *Delivery) Retry(ctx context.Context, delay time.Duration) error {
	d.triedToEnd.Store(true)
	ops, err := d.queue.RetryOps(ctx, d.Path(), delay)
	if err != nil {
		return err
	}
	_, err = d.end(ctx, ops)
	return err
}

// RetryOps returns the operations of [Delivery.Retry] for the item with the given [Item.Claim]. The
// caller must put a check of the claim node's czxid before these operations in the transaction.
// RetryOps fails with [ErrLost] if the item is gone.
func (q *Queue) RetryOps(ctx context.Context, claim string, delay time.Duration) ([]client.Op, error) {
	if err := errors.Join(q.checkClaim("retry", claim), q.checkDelay("retry", delay)); err != nil {
		return nil, err
	}
	if delay <= 0 {
		return []client.Op{client.DeleteOp(claim)}, nil
	}
	path := nodepath.Parent(claim)
	item, err := q.c.Get(ctx, path, linearizable)
	var acl access.List
	if err == nil {
		acl, err = q.itemACL(ctx, path)
	}
	if errors.Is(err, client.ErrNoNode) {
		err = ErrLost
	}
	if err != nil {
		return nil, failed("retry", q.path, err)
	}
	if hidesHashes(acl) {
		return []client.Op{client.DeleteOp(claim), delayOp(path, delay, nil)}, nil
	}
	id, _ := splitRetry(path)
	renamed := fmt.Sprintf("%s%s%010d", id, retryInfix, attemptOf(path, item.Stat))
	remove := client.DeleteTreeOp(path, client.IfMzxid(item.Stat.Mzxid))
	return append([]client.Op{remove}, delayedItemOps(renamed, item.Data, delay, acl)...), nil
}

// itemACL returns the ACL for a copy of the item at path. If the item has no ACL, the result is
// empty but not nil, because nil would make a [client.Client.Protected] client apply its default
// ACL to the copy.
func (q *Queue) itemACL(ctx context.Context, path string) (access.List, error) {
	acl, _, err := q.c.ACL(ctx, path, local)
	if errors.Is(err, client.ErrUnimplemented) { // the cluster has no ACLs
		return nil, nil
	}
	return append(access.List{}, acl...), err
}

// hidesHashes reports whether the server has withheld part of acl, which therefore cannot be
// copied.
func hidesHashes(acl access.List) bool {
	hasDigest := slices.ContainsFunc(acl, func(e access.Entry) bool { return e.ID.Scheme == access.Digest })
	return hasDigest && slices.Equal(acl, acl.WithoutHashes())
}

func (q *Queue) checkDelay(op string, delay time.Duration) error {
	if delay > DelayMax {
		detail := fmt.Sprintf("delay %v exceeds 34 years", delay)
		return &Error{Op: op, Path: q.path, Err: client.ErrBadArguments, Detail: detail}
	}
	return nil
}

func delayedItemOps(path string, data []byte, delay time.Duration, acl access.List) []client.Op {
	return []client.Op{client.CreateOp(path, data, client.ContainerParents(), client.WithACL(acl)), delayOp(path, delay, acl)}
}

func delayOp(item string, delay time.Duration, acl access.List) client.Op {
	roundedUp := (delay + time.Millisecond - 1).Truncate(time.Millisecond)
	return client.CreateOp(nodepath.Join(item, notDueName), nil, client.TTL(roundedUp), client.WithACL(acl))
}

// splitRetry splits an item's path into its original path, which is its ID, and the number of
// deliveries before its latest delayed retry.
func splitRetry(path string) (id string, deliveries int64) {
	digits := sequence(path)
	id, retried := strings.CutSuffix(path, retryInfix+digits)
	if !retried {
		return path, 0
	}
	deliveries, _ = strconv.ParseInt(digits, 10, 64)
	return id, deliveries
}

// attemptOf returns how many times a currently claimed item has been claimed.
func attemptOf(path string, item client.Stat) int64 {
	children := (item.Cversion + 1) / 2 // number of children ever created
	id, earlier := splitRetry(path)
	if id != path || strings.Contains(nodepath.Name(path), delayedInfix) {
		// Do not count the delay node as a delivery. An item that was exported and imported after
		// it became due has had no delay node, so keep the count at 1 or more.
		children = max(children-1, 1)
	}
	return earlier + children
}
