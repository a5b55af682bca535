package recipes

import (
	"context"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
)

// node is an ephemeral node that represents something this session holds or is waiting for.
type node struct {
	path  string
	czxid client.Zxid
	owner client.SessionID
	alias string // path of the second node that CompatibleWith creates, or empty

	movedFrom string // the path at which the node was created, if it has been moved

	// watch is a watch on the node that has not fired since the node was last known to exist, or
	// nil. A [Hold] created for the node reuses this watch instead of setting its own.
	watch *client.Watch

	watchDelay time.Duration // how long a [Hold] waits before it sets its watch
}

func (n node) checkOp() client.Op  { return client.CheckOp(n.path, client.IfCzxid(n.czxid)) }
func (n node) deleteOp() client.Op { return client.DeleteOp(n.path, client.IfCzxid(n.czxid)) }

// deleteOps returns the operations that delete the node and its alias.
func (n node) deleteOps() []client.Op {
	if n.alias == "" {
		return []client.Op{n.deleteOp()}
	}
	return []client.Op{n.deleteOp(), client.DeleteOp(n.alias, client.IfCzxid(n.czxid))}
}

// setOps returns the operations that write data to the node and its alias.
func (n node) setOps(data []byte) []client.Op {
	ops := []client.Op{client.SetOp(n.path, data, client.IfCzxid(n.czxid))}
	if n.alias != "" {
		ops = append(ops, client.SetOp(n.alias, data, client.IfCzxid(n.czxid)))
	}
	return ops
}

// lossError returns the reason a node is gone: its session ended or it was deleted.
func (n node) lossError(c *client.Client) error {
	if c.Session().ID != n.owner {
		return client.ErrSessionExpired
	}
	return &Error{Op: "wait", Path: n.path, Err: ErrLost, Detail: "its node was deleted"}
}

// deleteNodes deletes nodes, in one transaction if they all exist. Missing nodes are ignored.
func deleteNodes(ctx context.Context, c *client.Client, nodes []node) error {
	for _, n := range nodes {
		if n.alias != "" {
			nodes = append(slices.Clip(nodes), node{path: n.alias, czxid: n.czxid})
		}
	}
	if len(nodes) > 1 {
		ops := make([]client.Op, len(nodes))
		for i, n := range nodes {
			ops[i] = n.deleteOp()
		}
		if _, err := c.Multi(ctx, ops...); err == nil || !isGone(err) {
			return err
		}
	}
	var first error
	for _, n := range slices.Backward(nodes) {
		err := c.Delete(patience.MovedFrom(ctx, n.movedFrom), n.path, client.IfCzxid(n.czxid))
		if err != nil && !isGone(err) && first == nil {
			first = err
		}
	}
	return first
}

func closeWatch(w *client.Watch) {
	if w != nil {
		w.Close()
	}
}
