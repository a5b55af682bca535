package recipes

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
)

// An atomicNode is a node whose data is replaced as a whole, by compare-and-set.
type atomicNode struct {
	c    *client.Client
	path string
}

// content is a snapshot of a node.
type content struct {
	data    []byte
	mzxid   client.Zxid // the transaction that wrote data; 0 if the node does not exist
	czxid   client.Zxid // the transaction that created the node
	mtimeMS int64       // server timestamp of mzxid
	kind    client.Kind
}

func contentOf(data []byte, stat client.Stat) content {
	return content{data: data, mzxid: stat.Mzxid, czxid: stat.Czxid, mtimeMS: stat.MtimeMS, kind: stat.Kind}
}

// read returns the node's content. The read is linearizable unless opts select another level.
func (x atomicNode) read(ctx context.Context, opts ...client.ReadOption) (content, error) {
	n, err := x.c.Get(ctx, x.path, append([]client.ReadOption{linearizable}, opts...)...)
	if errors.Is(err, client.ErrNoNode) {
		return content{}, nil
	}
	return contentOf(n.Data, n.Stat), err
}

// compareAndSet replaces the data if the node's mzxid equals old (0 for a missing node) and all
// conditions in the others argument hold. The operations in the then argument are applied in the
// same transaction. If a condition fails, compareAndSet changes nothing and returns the current
// content. A node that was deleted and recreated does not match.
func (x atomicNode) compareAndSet(ctx context.Context, old client.Zxid, data []byte, others, then []client.Op) (now content, swapped bool, err error) {
	unchanged, write := client.AbsentOp(x.path), client.CreateOp(x.path, data, client.Parents())
	if old != 0 {
		unchanged, write = client.CheckOp(x.path, client.IfMzxid(old)), client.SetOp(x.path, data)
	}
	txn := client.If(append([]client.Op{unchanged}, others...)...).Then(write).Then(then...).Else(client.GetOp(x.path))
	return x.write(ctx, txn, data)
}

// afterConflict backs off after a failed compareAndSet and returns the content for the next
// attempt. now is the content that compareAndSet returned.
func (x atomicNode) afterConflict(ctx context.Context, retry *backoff, now content) (content, error) {
	slept, err := retry.wait(ctx)
	if !slept {
		return now, err
	}
	return x.read(ctx)
}

// set replaces the data, or creates the node.
func (x atomicNode) set(ctx context.Context, data []byte) (content, error) {
	now, set, err := x.write(ctx, client.If(client.CheckOp(x.path)).
		Then(client.SetOp(x.path, data)).
		Else(client.CreateOp(x.path, data, client.Parents())), data)
	if err == nil && !set {
		now.data = data
	}
	return now, err
}

func (x atomicNode) write(ctx context.Context, txn client.Txn, data []byte) (now content, held bool, err error) {
	r, err := x.c.Txn(ctx, txn)
	if err != nil {
		return content{}, false, err
	}
	result := r.Results[0]
	now = contentOf(result.Data, result.Stat)
	if r.Held {
		now.data = data
	}
	return now, r.Held, nil
}

// Read levels. The connected server serves a local read from memory, reflecting at least what this
// session has written or seen. A local read suffices for a caller that waits on a watch: if the
// read still shows a node that has been deleted, the watch fires once the server applies the
// deletion.
var (
	linearizable = client.AtLevel(client.Linearizable)
	local        = client.AtLevel(client.Session)
)

// freshest returns the level for read-only queries: linearizable, unless c is a stale client.
func freshest(c *client.Client) client.ReadOption {
	if c.Level() == client.Stale {
		return client.AtLevel(client.Stale)
	}
	return linearizable
}

// invalid returns the error for data that another program has written and the recipe cannot read.
func invalid(reason error) error { return fmt.Errorf("%w: %w", ErrInvalid, reason) }
