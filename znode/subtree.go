package znode

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// budget tracks the current transaction's usage of the per-transaction limits.
type budget struct {
	nodes int64 // nodes counted against MaxTreeNodes
	bytes int64 // bytes counted against MaxTreeBytes
	read  int64 // bytes returned by reads, counted against MaxDataBytes

	itemTick int64 // the tick of the transaction's latest queue item, or 0; see [Tree.ItemTick]

	duplicate string // the path of the latest item that was skipped; see [JobKey]
}

// spendNodes charges the transaction for n nodes that op will create or delete. It returns
// CodeTooMany if the total exceeds MaxTreeNodes.
func (t *Tree) spendNodes(n int64, op *Op) *Error {
	t.spent.nodes += n
	if t.spent.nodes <= MaxTreeNodes {
		return nil
	}
	return &Error{Code: CodeTooMany, Path: op.Path, Detail: "the transaction would create or delete " +
		strconv.FormatInt(t.spent.nodes, 10) + " nodes along with others, the limit is " + strconv.Itoa(MaxTreeNodes) +
		"; do it part by part, the smaller trees inside first"}
}

// spendBytes charges the transaction for n bytes of paths and data that op will copy. It returns
// CodeTooLarge if the total exceeds MaxTreeBytes.
func (t *Tree) spendBytes(n int64, op *Op) *Error {
	t.spent.bytes += n
	if t.spent.bytes <= MaxTreeBytes {
		return nil
	}
	return &Error{Code: CodeTooLarge, Path: op.Path, Detail: "the transaction would copy more than " +
		strconv.Itoa(MaxTreeBytes) + " bytes of paths and data; do it part by part"}
}

// deleteTree applies an OpDeleteTree to top, which must not be the root.
func (t *Tree) deleteTree(txn Txn, op *Op, top *Node, changes []Change) (Result, []Change, *Error) {
	count := top.at.size()
	if err := t.spendNodes(count, op); err != nil {
		return Result{}, nil, err
	}
	all := top.at.tree(count)
	if err := t.mayChangeAll(txn.Caller, op.Kind, all); err != nil {
		return Result{}, nil, err
	}
	marker := t.keyOfCanceled(&txn, op.Path)
	changes = t.unlinkAll(&txn, all, changes)
	if marker != nil {
		changes = t.unlink(&txn, changes, marker.at)
	}
	changes = t.dropProgress(&txn, op.Path, changes)
	return Result{Path: op.Path, Kind: op.Kind, Count: count}, changes, nil
}

// copyTree applies an OpCopyTree or OpMoveTree to top. It copies one node at a time, so that each
// node gets a Change with the old and new versions of its parent.
func (t *Tree) copyTree(txn Txn, op *Op, top *Node, changes []Change) (Result, []Change, *Error) {
	from, err := t.planCopy(txn, op, top)
	if err != nil {
		return Result{}, nil, err
	}
	changes = slices.Grow(changes, len(from))
	for _, p := range from {
		n := p.node.copied(txn, op.copyOf(p))
		if op.Kind == OpCopyTree && txn.Capacity > 0 {
			// Give the copy its own data. Loading a snapshot does not share data between nodes, so
			// sharing it now would hide memory that the server needs after a restart.
			n.data = valueOf(slices.Clone(n.Data()), n.Null())
		}
		changes = append(changes, t.link(txn.Zxid, t.Get(nodepath.Parent(n.at.path)), n))
	}
	if op.Kind == OpMoveTree {
		changes = t.unlinkAll(&txn, from, changes)
	}
	return Result{Path: op.To, Kind: op.Kind, Stat: t.Get(op.To).Stat(), Count: int64(len(from))}, changes, nil
}

// planCopy validates a copy or move of top and returns the nodes to copy, parents first. It checks
// MaxTreeNodes before walking the subtree.
func (t *Tree) planCopy(txn Txn, op *Op, top *Node) ([]*place, *Error) {
	above := nodepath.Parent(op.To)
	parent := t.Get(above)
	if parent == nil {
		return nil, &Error{Code: CodeNoNode, Path: above, Detail: "the parent of the copy is absent; create it first"}
	}
	if err := permit(txn.Caller, access.Create, parent); err != nil && !txn.grantCreates(op.To, op.To) {
		return nil, err
	}
	switch {
	case t.Get(op.To) != nil:
		return nil, &Error{Code: CodeNodeExists, Path: op.To, Detail: "a tree is copied to where nothing is; choose another path"}
	case parent.Kind() == Ephemeral:
		return nil, &Error{Code: CodeNoChildrenForEphemerals, Path: above, Detail: "choose a path below a node that is not ephemeral"}
	}
	count := top.at.size()
	cost := count
	if op.Kind == OpMoveTree {
		cost *= 2 // each node is both created and deleted
	}
	if err := t.spendNodes(cost, op); err != nil {
		return nil, err
	}
	from, data := top.at.tree(count), int64(0)
	if err := t.mayChangeAll(txn.Caller, op.Kind, from); err != nil {
		return nil, err
	}
	if txn.Rules.Has(feature.Strict) {
		if err := cmp.Or(checkHashesStayHidden(txn.Caller, op, from), checkFencesStayDistinct(op, from)); err != nil {
			return nil, err
		}
	}
	for _, p := range from {
		if err := t.checkCopy(op, p, txn.pathBytesMax()); err != nil {
			return nil, err
		}
		data += p.node.data.len()
	}
	growthMin := data + count*nodeOverheadBytes - t.evictableBytes(&txn)
	if op.Kind == OpCopyTree && growthMin > 0 && (txn.Full || t.exceedsCapacity(&txn, growthMin)) {
		return nil, txn.noSpace() // before the copy is allocated
	}
	if op.Kind == OpCopyTree && (t.Len()+count > t.maxNodes || t.dataBytes+data > t.maxData) {
		return nil, &Error{Code: CodeTooMany, Path: op.Path, Detail: "with the copy the whole tree would have " +
			strconv.FormatInt(t.Len()+count, 10) + " nodes and " + strconv.FormatInt(t.dataBytes+data, 10) +
			" bytes of data; beyond " + strconv.FormatInt(t.maxNodes, 10) + " and " + strconv.FormatInt(t.maxData, 10) +
			" nothing is copied"}
	}
	return from, nil
}

// checkHashesStayHidden rejects a copy or move that would reveal the password hashes in a node's
// digest ACL entries. Only a caller with admin permission on a node may see those hashes. So if c
// would have admin permission at the destination, it must also have it on the source node.
func checkHashesStayHidden(c *access.Caller, op *Op, from []*place) *Error {
	for _, p := range from {
		list := p.node.ACL()
		if !slices.Equal(list, list.WithoutHashes()) && c.Allowed(access.Admin, op.copyOf(p), list) {
			if err := permit(c, access.Admin, p.node); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkFencesStayDistinct rejects moving a lock or election with several contenders. Moved nodes
// share one czxid, so successive holders would get the same fencing token.
func checkFencesStayDistinct(op *Op, from []*place) *Error {
	if op.Kind != OpMoveTree {
		return nil
	}
	contended := map[string]bool{}
	for _, p := range from {
		if p.node.Kind() != Ephemeral || len(p.path)-len(strings.TrimRight(p.path, "0123456789")) < layout.SequenceDigits {
			continue
		}
		queue := nodepath.Parent(p.path)
		if contended[queue] {
			return &Error{Code: CodeBadArguments, Path: queue,
				Detail: "moving its sequential ephemeral nodes would give them the same fencing token; wait until at most one is left"}
		}
		contended[queue] = true
	}
	return nil
}

// checkCopy checks one node of a tree to be copied or moved.
func (t *Tree) checkCopy(op *Op, p *place, pathMax int) *Error {
	if op.Kind == OpCopyTree && p.node.Kind() == Ephemeral {
		return &Error{Code: CodeBadArguments, Path: p.path,
			Detail: "it is ephemeral and lives with its own session, so it cannot be copied; copy the trees beside it, or move all"}
	}
	if p.node.Lease() != 0 {
		return &Error{Code: CodeBadArguments, Path: p.path, Detail: "it belongs to an etcd lease, so it cannot be moved"}
	}
	to := op.copyOf(p)
	if err := tooLong(to, pathMax); err != nil {
		return err
	}
	if err := tooDeep(to); err != nil {
		return err
	}
	if len(p.node.Data()) > nodepath.DataLimit(to) { // an export of the copy could not be imported
		return &Error{Code: CodeTooLarge, Path: p.path, Detail: "only an etcd key can exceed " + strconv.Itoa(MaxDataBytes) +
			" bytes; choose a destination that keeps it under etcd/keys, such as /old/etcd/keys"}
	}
	return t.spendBytes(int64(len(to)+len(p.node.Data())), op)
}

// copyOf returns the destination path of p, a node in the subtree that op copies or moves.
func (op *Op) copyOf(p *place) string { return op.To + p.path[len(op.Path):] }

// unlinkAll deletes the nodes returned by [place.tree], children first. It reverses the slice in
// place.
func (t *Tree) unlinkAll(txn *Txn, all []*place, changes []Change) []Change {
	slices.Reverse(all)
	return t.unlink(txn, changes, all...)
}

// size returns the number of nodes at and below p.
func (p *place) size() int64 {
	if p.dir == nil {
		return 1
	}
	return 1 + p.dir.descendants
}

// tree returns p and its descendants in [ComparePaths] order. count is their expected number.
func (p *place) tree(count int64) []*place {
	all := make([]*place, 0, count)
	p.walk(func(p *place) bool {
		all = append(all, p)
		return true
	})
	return all
}
