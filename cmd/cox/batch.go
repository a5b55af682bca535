package main

import (
	"errors"
	"slices"

	"github.com/coxswain-io/coxswain/client"
)

const (
	// opsPerBatch is the maximum number of operations per transaction, which is the
	// servers' limit.
	opsPerBatch = 1000

	// bytesPerBatch limits the paths and data in one transaction. It exceeds the largest
	// node and is below the servers' limit of 2 MiB. bytesPerOp is the allowance for each
	// operation's options and guards.
	bytesPerBatch = 3 << 19
	bytesPerOp    = 64
)

// batchOps returns how many operations to put in each transaction when a command needs several. If
// the user's namespace has a write rate limit, a batch uses at most half a second's allowance, so
// that it does not block the namespace's other users. The result is at least two, so that a node
// and its ACL fit in one batch.
func (c *call) batchOps() int {
	ctx, cancel := c.requestContext()
	defer cancel()
	ops := opsPerBatch
	// Errors are ignored because the rate is only a hint, which a restricted role cannot read.
	cluster, err := c.cluster()
	if err != nil {
		return ops
	}
	who, _ := cluster.WhoAmI(ctx)
	if len(who.Namespaces) == 0 {
		return ops
	}
	namespaces, _ := cluster.Namespaces(ctx)
	for _, n := range namespaces {
		if n.WriteRate > 0 && slices.Contains(who.Namespaces, n.Name) {
			ops = int(min(int64(ops), max(2, n.WriteRate/2)))
		}
	}
	return ops
}

// commitBatch commits one of a command's transactions. Unless the user has set --timeout, it
// retries for as long as the write is throttled, because the previous batch may have used up the
// write rate limit.
func (c *call) commitBatch(ops []client.Op) ([]client.Result, error) {
	cl, err := c.client()
	if err != nil {
		return nil, err
	}
	return c.commitOn(cl, ops)
}

// commitOn is like [call.commitBatch], with another client.
func (c *call) commitOn(cl *client.Client, ops []client.Op) ([]client.Result, error) {
	for {
		ctx, cancel := c.requestContext()
		results, err := cl.Multi(ctx, ops...)
		cancel()
		if !errors.Is(err, client.ErrThrottled) || c.limited || c.ctx.Err() != nil {
			return results, err
		}
	}
}
