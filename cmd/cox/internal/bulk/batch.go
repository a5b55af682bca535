package bulk

import (
	"errors"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
)

const (
	// OpsPerBatch is the maximum number of operations per transaction, which is the
	// servers' limit.
	OpsPerBatch = 1000

	// BytesPerBatch limits the paths and data in one transaction. It exceeds the largest
	// node and is below the servers' limit of 2 MiB. BytesPerOp is the allowance for each
	// operation's options and guards.
	BytesPerBatch = 3 << 19
	BytesPerOp    = 64
)

// BatchOps returns how many operations to put in each transaction when a command needs several. If
// the user's namespace has a write rate limit, a batch uses at most half a second's allowance, so
// that it does not block the namespace's other users. The result is at least two, so that a node
// and its ACL fit in one batch.
func BatchOps(c *command.Call) int {
	ctx, cancel := c.RequestContext()
	defer cancel()
	ops := OpsPerBatch
	// Errors are ignored because the rate is only a hint, which a restricted role cannot read.
	cluster, err := c.Cluster()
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

// Commit commits one of a command's transactions. Unless the user has set --timeout, it
// retries for as long as the write is throttled, because the previous batch may have used up the
// write rate limit.
func Commit(c *command.Call, ops []client.Op) ([]client.Result, error) {
	cl, err := c.Client()
	if err != nil {
		return nil, err
	}
	return CommitOn(c, cl, ops)
}

// CommitOn is like [Commit], with another client.
func CommitOn(c *command.Call, cl *client.Client, ops []client.Op) ([]client.Result, error) {
	for {
		ctx, cancel := c.RequestContext()
		results, err := cl.Multi(ctx, ops...)
		cancel()
		if !errors.Is(err, client.ErrThrottled) || c.Limited || c.Ctx.Err() != nil {
			return results, err
		}
	}
}
