package recipes

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/wire"
)

// ExplainTree explains every recipe or session-owned node in a single snapshot of the subtree,
// sorted by path. That includes ZooKeeper and etcd locks. Pass the result to [Circles] to find
// deadlocks. The cost depends on the nodes explained, not on the total size of the subtree. The
// caller needs read permission somewhere in the subtree; [PurposeUnreadable] and [PurposeTruncated]
// mark omissions.
//
// A TTL node named results/key-… counts as the result of a [Once], not as a lease, and is omitted.
// Above 10,000 nodes, ExplainTree skips TTL nodes that have children, which no recipe creates.
//
// It fails with [client.ErrNoNode] or another error listed at [Explain].
func ExplainTree(ctx context.Context, c *client.Client, path string) ([]Explanation, error) {
	return ExplainTreeUpTo(ctx, c, path, math.MaxInt)
}

// ExplainTreeUpTo is like [ExplainTree] in bounded memory. It fails with [client.ErrTooMany] if the
// holders, waiters and their ancestors are more than limit nodes.
//
// Unstable: not for applications; it may change in any release.
func ExplainTreeUpTo(ctx context.Context, c *client.Client, path string, limit int) ([]Explanation, error) {
	tree, missing, zxid, err := findNodes(ctx, c, path, wire.FindTransient, limit)
	truncated := errors.Is(err, client.ErrTooMany)
	if truncated {
		tree, missing, zxid, err = findNodes(ctx, c, path, wire.FindContenders, limit)
	}
	if err != nil {
		return nil, failed("explain", path, err)
	}
	all := explainUsed(tree, missing, zxid)
	if truncated {
		all = slices.DeleteFunc(all, func(e Explanation) bool { return e.Purpose == PurposeMembers })
		all = slices.Insert(all, 0, Explanation{Path: path, Purpose: PurposeTruncated, Stat: tree[0].Stat, Zxid: zxid})
	}
	return all, failed("explain", path, addSessions(ctx, c, all))
}

// explainUsed explains the nodes of a tree that are or may be in use, sorted by path.
func explainUsed(tree []client.Entry, missing missingChildren, zxid client.Zxid) []Explanation {
	all, rest := explainEtcdLocks(tree, missing, zxid)
	for _, e := range explainTree(rest, missing, zxid) {
		if mayBeInUse(e) {
			all = append(all, e)
		}
	}
	slices.SortStableFunc(all, func(a, b Explanation) int { return nodepath.Compare(a.Path, b.Path) })
	return all
}

func mayBeInUse(e Explanation) bool {
	switch e.Purpose {
	case PurposeNode, PurposeIdle, PurposeConfig:
		return false
	case PurposeLease: // queues and Once have TTL nodes that are not leases
		return !isQueueTimer(e.Path) && !isOnceResult(e.Path)
	}
	return true
}

// findLockMax limits the nodes that are read to explain one lock.
const findLockMax = 100_000

// findLock explains the lock, election or semaphore at path from the contenders below root.
func findLock(ctx context.Context, c *client.Client, root, path string) (e Explanation, found bool, err error) {
	tree, missing, zxid, err := findNodes(ctx, c, root, wire.FindContenders, findLockMax)
	if errors.Is(err, client.ErrNoNode) {
		return Explanation{}, false, nil
	} else if err != nil {
		return Explanation{}, false, err
	}
	for _, e := range explainUsed(tree, missing, zxid) {
		switch {
		case e.Path == root && e.Purpose == PurposeUnreadable:
			return Explanation{}, false, unreadableError(root)
		case e.Path == path && e.Purpose != PurposeMembers:
			return e, true, addSessions(ctx, c, []Explanation{e})
		}
	}
	return Explanation{}, false, nil
}

// findNodes is like listNodes for a selection of the subtree.
func findNodes(
	ctx context.Context, c *client.Client, path string, selection wire.Selection, limit int,
) (tree []client.Entry, missing missingChildren, zxid client.Zxid, err error) {
	missing = missingChildren{}
	for e, err := range plumbing.Find(ctx, c, path, selection, client.WithZxid(&zxid)) {
		switch {
		case err != nil:
			return nil, nil, 0, err
		case len(tree) >= limit:
			return nil, nil, 0, fmt.Errorf("%w: the locks have more than %d nodes; use cox why -r or a smaller subtree", client.ErrTooMany, limit)
		case e.Stat == client.Stat{} && e.Path != path:
			missing[nodepath.Parent(e.Path)]++
		default:
			tree = append(tree, e)
		}
	}
	if tree[0].Stat == (client.Stat{}) { // unreadable, or the root of a new cluster
		if _, _, err = c.Exists(ctx, path); errors.Is(err, client.ErrNoAuth) {
			missing[path]++
			err = nil
		}
	}
	if err == nil {
		tree, err = addKazooQueues(ctx, c, tree, missing, zxid)
	}
	return tree, missing, zxid, err
}
