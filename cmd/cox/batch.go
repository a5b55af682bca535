package main

import (
	"errors"
	"slices"

	"github.com/coxswain-io/coxswain/client"
)

// batchOps returns the number of operations per transaction for a command that needs several. Under
// a namespace's write rate that is half a second's worth, so that no batch locks out the rest of
// the team. It is at least two, for a node and its ACL.
func (c *call) batchOps() int {
	ctx, cancel := c.requestContext()
	defer cancel()
	ops := importOpsMax
	// The rate is only a hint: a narrow role cannot read it, and an older server has none.
	who, _ := c.shell.cluster.WhoAmI(ctx)
	if len(who.Namespaces) == 0 {
		return ops
	}
	namespaces, _ := c.shell.cluster.Namespaces(ctx)
	for _, n := range namespaces {
		if n.WriteRate > 0 && slices.Contains(who.Namespaces, n.Name) {
			ops = int(min(int64(ops), max(2, n.WriteRate/2)))
		}
	}
	return ops
}

// commitBatch commits one of a command's transactions. Unless the user has set a timeout, it waits
// for as long as the write is throttled, because the previous batch may have used up the rate.
func (c *call) commitBatch(ops []client.Op) ([]client.Result, error) {
	return c.commitOn(c.shell.client, ops)
}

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
