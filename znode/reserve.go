package znode

import (
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
)

// reserve applies an OpReserve to n. It stores the refilled bucket even if no tokens are granted.
func (t *Tree) reserve(txn Txn, op *Op, n *Node, changes []Change) (Result, []Change, *Error) {
	slackMS := int64(txn.SlackMS)
	now := tokenbucket.Time{Cluster: int64(txn.Cluster) + 1, ClockMS: txn.ClockMS - slackMS, SlackMS: slackMS, WallMS: txn.TimeMS}
	stored := tokenbucket.Node{Data: n.Data(), MtimeMS: n.mtimeMS, NeverYields: txn.Rules.Has(feature.OnlyRefills)}
	stored.OlderWaiter = !stored.NeverYields && t.hasOlderWaiter(n)
	stored.Forgives = txn.Rules.Has(feature.Reschedules)
	// Only the client can tell a parent of limiters from a lock's node. One that has looked names the
	// node by its czxid, which clients before 0.12.0 do not.
	_, inspected := op.Guard.Czxid()
	stored.Vacant = txn.Rules.Has(feature.NestedBuckets) && inspected && n.isPlainParent() && n.data.len() == 0
	before, _ := tokenbucket.Parse(n.Data())
	stored.Marks = txn.Rules.Has(feature.CopiedLimits)
	copied := stored.Marks && before.Follows && n.Kind() == Persistent // a kept container is exported as persistent
	stored.Provisional = stored.Vacant || copied || txn.Rules.Has(feature.Provisional) && n.followsCallers()
	refilled, count, err := tokenbucket.Apply(stored, op.Data, now)
	if err != nil {
		code := CodeBadArguments
		if err == tokenbucket.ErrClientsRefill {
			code = CodeMismatch
		}
		return Result{}, nil, &Error{Code: code, Path: op.Path, Detail: err.Error()}
	}
	next := n.withData(txn, &Op{Data: refilled.Encode()})
	if stored.Provisional && !copied {
		next.setBucketRole(!tokenbucket.IsSetLimit(op.Data))
		next.lingerAfter(n, before, refilled)
		next.hash = next.contentHash() + next.metaHash()
	}
	t.do(step{old: n, new: next})
	changes = append(changes, Change{Type: DataChanged, Path: n.at.path, Old: n, New: next})
	if txn.Rules.Has(feature.Reschedules) && before.Limit != refilled.Limit {
		changes = t.notifyWaiters(txn, next, changes)
	}
	return Result{Path: op.Path, Kind: OpReserve, Stat: next.Stat(), Existed: true, Data: next.Data(), Count: count}, changes, nil
}

// notifyWaiters triggers the child watches on a bucket, by creating and deleting a child. Waiters
// cannot watch the bucket's data instead, because every reservation changes it.
func (t *Tree) notifyWaiters(txn Txn, bucket *Node, changes []Change) []Change {
	path := nodepath.Join(bucket.at.path, "rescheduled")
	if t.Get(path) != nil {
		return changes
	}
	// An empty container does not lower the transaction's rank.
	child := newNode(txn, path, &Op{Kind: OpCreate, Mode: ModeContainer}, bucket.acl(), roleExplicit)
	changes = append(changes, t.link(txn.Zxid, bucket, child))
	return t.unlink(&txn, changes, child.at)
}

// waitersScanMax is how many of a bucket's children hasOlderWaiter inspects. Clients that support
// OpReserve leave the queue of waiters as soon as they can reserve tokens, so an older client
// further back soon moves within this range. The value is part of feature level 14.
const waitersScanMax = 64

// hasOlderWaiter reports whether a client too old to support OpReserve is waiting in the queue
// below the bucket n. Such a client's queue node has version 0, whereas newer clients create theirs
// with version 1.
func (t *Tree) hasOlderWaiter(n *Node) (found bool) {
	scanned := 0
	t.Children(n.Path(), "", func(_ string, child *Node) bool {
		found = isWaiter(child) && child.version == 0
		scanned++
		return !found && scanned < waitersScanMax
	})
	return found
}

func isWaiter(n *Node) bool {
	return n.Kind() == Ephemeral && strings.HasPrefix(nodepath.Name(n.Path()), layout.TurnPrefix)
}
