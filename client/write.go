package client

import (
	"context"
	"fmt"

	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Create creates a node with a copy of data and returns its path, including any [Sequential]
// suffix, and its stat.
//
// Like every write, it is applied exactly once and in session order, despite connection failures.
// If ctx is done before the write is sent, it is never sent. If ctx is done later, the call returns
// an error and the write is not sent again, but it may still be applied.
//
// Create can fail with:
//
//   - [ErrNoNode] if the parent is missing, without [Parents] or [ContainerParents];
//   - [ErrNodeExists], without [IfAbsent];
//   - [ErrTooMany] if the session's ephemeral nodes or the missing parents exceed their limit;
//   - [ErrInvalidACL], with [WithACL];
//   - [ErrNoAuth], like any call, if permission is denied;
//   - [ErrNoChildrenForEphemerals], [ErrTooLarge], [ErrBadArguments] or [ErrNoSpace].
func (c *Client) Create(ctx context.Context, path string, data []byte, opts ...CreateOption) (string, Stat, error) {
	const name = "create"
	op := CreateOp(path, data, opts...)
	cl, err := c.write(ctx, name, &op)
	if err != nil {
		return "", Stat{}, err
	}
	final, stat, existed, err := wire.DecodeCreated(cl.Result)
	if op.existed != nil && err == nil {
		*op.existed = existed
	}
	return c.root.out(final), stat, c.decoded(cl, name, path, err)
}

// Set replaces a node's contents with a copy of data and returns its new stat. It can fail with
// [ErrNoNode], [ErrBadVersion], [ErrMismatch], [ErrTooLarge], [ErrBadArguments] or [ErrNoSpace].
// See [Client.Create] for write semantics.
func (c *Client) Set(ctx context.Context, path string, data []byte, opts ...WriteOption) (Stat, error) {
	const name = "set"
	op := SetOp(path, data, opts...)
	cl, err := c.write(ctx, name, &op)
	if err != nil {
		return Stat{}, err
	}
	stat, err := wire.DecodeStat(cl.Result)
	return stat, c.decoded(cl, name, path, err)
}

// Incr adds delta, which may be negative, to the decimal integer stored in a node and returns the
// sum and new stat. Empty data counts as 0, and [OrCreate] creates a missing node. Incr takes one
// round trip regardless of contention.
//
// It can fail with [ErrNoNode], [ErrNotNumber], [ErrOverflow], [ErrBadVersion], [ErrMismatch] or
// [ErrNoSpace]. See [Client.Create] for write semantics.
func (c *Client) Incr(ctx context.Context, path string, delta int64, opts ...WriteOption) (int64, Stat, error) {
	const name = "incr"
	op := IncrOp(path, delta, opts...)
	cl, err := c.write(ctx, name, &op)
	if err != nil {
		return 0, Stat{}, err
	}
	sum, stat, err := wire.DecodeIncremented(cl.Result)
	if op.existed != nil && err == nil {
		*op.existed = stat.Version > 0
	}
	return sum, stat, c.decoded(cl, name, path, err)
}

// Delete removes a childless node. It can fail with [ErrNoNode], [ErrBadVersion], [ErrMismatch],
// [ErrNotEmpty] or [ErrBadArguments]. See [Client.Create] for write semantics.
func (c *Client) Delete(ctx context.Context, path string, opts ...WriteOption) error {
	const name = "delete"
	op := DeleteOp(path, opts...)
	cl, err := c.write(ctx, name, &op)
	if err != nil {
		return err
	}
	return c.decoded(cl, name, path, wire.DecodeEmpty(cl.Result))
}

// DeleteTree atomically removes a subtree and returns the number of nodes deleted. Guards apply to
// the subtree's root.
//
// It can fail with [ErrNoNode], [ErrBadVersion], [ErrMismatch], [ErrBadArguments] for the root or a
// reserved node, or [ErrTooMany] if the subtree exceeds the transaction limit and needs
// [Client.DeleteAll]. See [Client.Create] for write semantics.
func (c *Client) DeleteTree(ctx context.Context, path string, opts ...WriteOption) (int64, error) {
	const name = "delete tree"
	op := DeleteTreeOp(path, opts...)
	cl, err := c.write(ctx, name, &op)
	if err != nil {
		return 0, err
	}
	count, err := wire.DecodeDeleted(cl.Result)
	return count, c.decoded(cl, name, path, err)
}

// CopyTree atomically copies a subtree to a new path under an existing parent. It returns the new
// root's stat and the node count. The copies get this transaction's czxid and start at version 0;
// container and TTL nodes keep their kind. Guards apply to the source root. See [Client.Create] for
// write semantics.
//
// CopyTree can fail with:
//
//   - [ErrNoNode] if the source or the destination's parent is missing (see the error's Path);
//   - [ErrTooMany] or [ErrTooLarge] if it exceeds a transaction or path length limit;
//   - [ErrBadArguments] if the source contains the destination or a session's ephemeral node;
//   - [ErrNodeExists], [ErrBadVersion], [ErrMismatch], [ErrNoChildrenForEphemerals] or
//     [ErrNoSpace].
func (c *Client) CopyTree(ctx context.Context, from, to string, opts ...WriteOption) (Stat, int64, error) {
	return c.copyTree(ctx, "copy tree", CopyTreeOp(from, to, opts...))
}

// MoveTree is like [Client.CopyTree], with the same results and errors, but deletes the source in
// the same transaction. Guards and watches see the moved nodes as new nodes. Unlike CopyTree, it
// accepts ephemeral nodes, which keep their owners.
func (c *Client) MoveTree(ctx context.Context, from, to string, opts ...WriteOption) (Stat, int64, error) {
	return c.copyTree(ctx, "move tree", MoveTreeOp(from, to, opts...))
}

func (c *Client) copyTree(ctx context.Context, name string, op Op) (Stat, int64, error) {
	cl, err := c.write(ctx, name, &op)
	if err != nil {
		return Stat{}, 0, err
	}
	_, stat, count, err := wire.DecodeCopied(cl.Result)
	return stat, count, c.decoded(cl, name, op.op.Path, err)
}

// write sends a single write.
func (c *Client) write(ctx context.Context, name string, op *Op) (*machine.Call, error) {
	plain, wrong := c.root.check(c.protect(op))
	if wrong != nil {
		return nil, invalid(name, wrong)
	}
	cl := c.newCall(&wire.Request{Kind: wire.Kind(plain.Kind), Ops: []znode.Op{plain}})
	err := c.do(ctx, cl, name, op.op.Path)
	if op.zxid != nil && answered(err) {
		*op.zxid = cl.Zxid
	}
	if err != nil {
		return nil, explain(err, name, op.op.Path, op.op.Guard)
	}
	return cl, nil
}

// answered reports whether a call that returned err got a reply from the service, possibly a
// rejection.
func answered(err error) bool {
	_, refused := err.(*serviceError)
	return err == nil || refused
}

// explain converts a service rejection to a user-facing error. Other errors are returned unchanged.
func explain(err error, name, path string, guard znode.Guard) error {
	if refused, ok := err.(*serviceError); ok {
		return refused.of(name, path, guard)
	}
	return err
}

// decoded recycles a call after its result has been decoded. err is the decoding error, if any.
func (c *Client) decoded(cl *machine.Call, name, path string, err error) error {
	c.recycle(cl)
	if err != nil {
		return fmt.Errorf("%s %s: malformed response: %w", name, path, err)
	}
	return nil
}
