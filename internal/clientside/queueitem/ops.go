package queueitem

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// SuspectInterruptions is the number of [Interruptions] at which a job is suspected of crashing its
// worker. Workers treat all higher counts the same way.
const SuspectInterruptions = 2

// PutOps returns the operations that add an item to queue. The name of a delayed item is derived
// from key, or random if key is empty. A nil acl selects the client's default ACL.
func PutOps(queue, key string, delay time.Duration, data []byte, priority int, acl access.List) []client.Op {
	items := nodepath.Join(queue, layout.ItemsName)
	if delay <= 0 {
		prefix := nodepath.Join(items, fmt.Sprintf("%03d-", priority))
		return []client.Op{client.CreateOp(prefix, data, client.Sequential(), client.ContainerParents(), client.WithACL(acl))}
	}
	if key == "" {
		key = rand.Text()
	}
	hash := sha256.Sum256([]byte(key))
	path := nodepath.Join(items, fmt.Sprintf("%03d%s%020d", priority, delayedInfix, binary.BigEndian.Uint64(hash[:])))
	return []client.Op{createOp(path, data, acl), delayOp(path, delay, acl)}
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
func (i Item) hidesHashes() bool {
	hasDigest := slices.ContainsFunc(i.acl, func(e access.Entry) bool { return e.ID.Scheme == access.Digest })
	return hasDigest && slices.Equal(i.acl, i.acl.WithoutHashes())
}

func (i Item) releaseOp() client.Op { return client.DeleteOp(nodepath.Join(i.path, layout.ClaimName)) }

// replaceOps replaces the item and its claim with a childless copy at path.
func (i Item) replaceOps(path string) []client.Op {
	return []client.Op{client.DeleteTreeOp(i.path, client.IfMzxid(i.stat.Mzxid)), createOp(path, i.data, i.acl)}
}

// RetryOps returns the operations that end the item's claim and delay it. If its ACL cannot be
// copied, the item stays in place and the delay counts as a delivery.
func (i Item) RetryOps(delay time.Duration) []client.Op {
	if i.hidesHashes() {
		return []client.Op{i.releaseOp(), delayOp(i.path, delay, nil)}
	}
	id, _ := Split(i.path)
	path := retryPath(id, Attempt(i.path, i.stat))
	return append(i.replaceOps(path), delayOp(path, delay, i.acl))
}

// RefundOps returns the operations that end the item's claim without counting the delivery. The
// item goes behind the waiting items of its priority, and keeps up to [SuspectInterruptions] of its
// interruptions. If its ACL cannot be copied, the item is only released.
func (i Item) RefundOps() []client.Op {
	if i.hidesHashes() {
		return []client.Op{i.releaseOp()}
	}
	id, _ := Split(i.path)
	attempt := Attempt(i.path, i.stat)
	interruptions := min(Interruptions(i.path, attempt), SuspectInterruptions)
	path := retryPath(id, attempt-1-interruptions)
	ops := i.replaceOps(path)
	// Give the new item the right delivery count, which [Attempt] derives from the number of
	// children ever created. Create and delete one child for the delay node that the item's name
	// implies, and one for each interruption.
	for range 1 + interruptions {
		ops = append(ops, delayOp(path, time.Millisecond, i.acl), client.DeleteOp(nodepath.Join(path, NotDueName)))
	}
	return ops
}

// MoveOps returns the operations that delete the item and add a copy to queue. The item must have
// no children when they are applied.
func (i Item) MoveOps(queue string, delay time.Duration) ([]client.Op, error) {
	if i.hidesHashes() {
		return nil, fmt.Errorf("%w: copying the item's ACL needs its admin permission", client.ErrNoAuth)
	}
	ops := []client.Op{client.DeleteOp(i.path, client.IfMzxid(i.stat.Mzxid))}
	// Create the queue's nodes in a separate operation, so that they do not get the item's ACL.
	if len(i.acl) > 0 {
		items := nodepath.Join(queue, layout.ItemsName)
		ops = append(ops, client.CreateOp(items, nil, client.Container(), client.ContainerParents(), client.IfAbsent()))
	}
	return append(ops, PutOps(queue, "", delay, i.data, priorityOf(i.path), i.acl)...), nil
}

// MovedID returns the new ID from the results of a transaction that ends with [Item.MoveOps].
func MovedID(results []client.Result) string {
	return strings.TrimSuffix(results[len(results)-1].Path, "/"+NotDueName)
}

// CanMove reports whether the items of one queue may move to another.
func CanMove(from, to string) bool {
	return to != from && !nodepath.Within(to, nodepath.Join(from, layout.ItemsName))
}
