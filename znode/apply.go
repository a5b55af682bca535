package znode

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// Apply runs ops in order as one atomic transaction (rules T-1 to T-6). Each operation sees the
// effects of the preceding ones. Apply appends one Result per operation to results, appends the
// node changes in order to changes, and returns both slices. On error it returns the slices
// unchanged and rolls back the tree, including its sequence counters (M-3). The changes end
// with the deletion of any spare queues and error records that had to make space; see
// [Tree.IsSpare] and [spareRecords].
//
// A single write is a transaction with one operation. An empty transaction succeeds and changes
// nothing. The tree retains each operation's Data, Path and To, so the caller must not modify them
// afterwards and should not pass slices of larger buffers. The ops slice itself is not retained.
//
// Apply returns the error of the first operation that fails. The table lists each operation's
// errors in order of precedence, with the argument or node that causes them:
//
//	create: CodeBadArguments ephemeral without owner, mode, TTL · CodeUnimplemented, CodeBadArguments flags ·
//	        CodeBadArguments, CodeTooLarge path · CodeBadArguments key · CodeTooLarge data · CodeNoNode parent · CodeNodeExists ·
//	        CodeNoChildrenForEphemerals · CodeTooMany, CodeTooLarge made parents · CodeTooMany ephemerals
//	delete: path · guard · CodeNoNode · CodeBadVersion · CodeMismatch · CodeNotEmpty
//	set:    path · CodeTooLarge data · guard · CodeNoNode · CodeBadVersion · CodeMismatch
//	incr:   mode, TTL, flags and path as create · guard · CodeNoNode · CodeBadVersion · CodeMismatch · CodeNotNumber ·
//	        CodeOverflow; if it creates the node, as create
//	draw:   as set · CodeBadArguments bucket · CodeMismatch
//	reserve: as set · CodeMismatch bucket · CodeBadArguments request
//	check:  path · guard · CodeNodeExists if it is to be absent · CodeNoNode · CodeBadVersion · CodeMismatch
//	delete tree: as delete, and CodeTooMany instead of CodeNotEmpty
//	copy tree, move tree: both paths · guard · CodeNoNode, CodeBadVersion, CodeMismatch original ·
//	        CodeNoNode parent of the copy · CodeNodeExists · CodeNoChildrenForEphemerals · CodeTooMany ·
//	        CodeBadArguments ephemeral in a copy · CodeTooLarge
//	read:   path · CodeTooLarge
//	set acl: path · guard · CodeNoNode · CodeBadVersion · CodeInvalidACL
//	raise:  path · CodeNoNode · CodeBadArguments counter
//	other:  CodeUnimplemented
//	all that create: CodeBadArguments node in an etcd keyspace
//	all that create or set: CodeNoSpace, CodeQuotaExceeded, after everything else
//	all: CodeThrottled, last
//
// Here path and guard stand for the CodeBadArguments and CodeTooLarge errors of [Op.Validate].
// Permissions (CodeNoAuth) are checked as soon as the node, or the parent for a create, is found to
// exist. A create reports CodeInvalidACL before it checks permissions. A transaction with more than
// MaxOps operations fails with CodeTooMany at the index of the first excess operation.
func (t *Tree) Apply(txn Txn, ops []Op, results []Result, changes []Change) ([]Result, []Change, *Error) {
	if limit := txn.maxOps(); len(ops) > limit {
		return results, changes, &Error{Code: CodeTooMany, Path: clip(ops[limit].Path), Index: limit,
			Detail: strconv.Itoa(len(ops)) + " operations in one transaction, the limit is " +
				strconv.Itoa(limit) + "; split it"}
	}
	done, what, aclBytes := results, changes, t.aclBytes
	// With feature.Strict, quotas apply to the net effect of the transaction. overQuota is the
	// error of the operation that exceeded a quota, and is cleared if a later operation frees
	// enough space.
	var overQuota *Error
	for i := range ops {
		result, more, err := t.apply(txn, &ops[i], what)
		if err == nil {
			err = t.checkEtcdLeaves(&txn, more[len(what):])
		}
		if err == nil && !txn.Rules.Has(feature.Strict) {
			err = t.quotas.settle(result.Path)
		}
		if err != nil {
			t.rollBack()
			err.Index = i
			return results, changes, err
		}
		done, what = append(done, result), more
		if over := t.quotas.check(result.Path, txn.Rules.Has(feature.Accounts)); over == nil {
			overQuota = nil
		} else if overQuota == nil {
			overQuota, over.Index = over, i
		}
	}
	own := len(what)
	what, err := t.evictAndCheck(&txn, ops, what, func() *Error {
		if overQuota != nil && t.quotas.check("", txn.Rules.Has(feature.Accounts)) == nil {
			overQuota = nil // an eviction has made space
		}
		return t.checkLimits(&txn, ops, t.aclBytes-aclBytes, overQuota)
	})
	if err := cmp.Or(err, txn.checkResults(done[len(results):])); err != nil {
		t.rollBack()
		return results, changes, err
	}
	if txn.Veto != nil {
		if err := t.veto(&txn, done[len(results):], what[len(changes):own]); err != nil {
			t.rollBack()
			return results, changes, err
		}
	}
	t.keep()
	return done, what, nil
}

// veto applies [Txn].Veto to the effects of a transaction.
func (t *Tree) veto(txn *Txn, results []Result, changes []Change) *Error {
	check := txn.Veto.Veto
	for i := range changes {
		c := &changes[i]
		releases := c.Type == Deleted && (c.Old.Kind() == Ephemeral || t.HasLeased(c.Path))
		if releases && txn.Rules.Has(feature.Switch) && txn.Veto.MayRelease(c.Old) {
			continue
		}
		if err := check(changes[i].Path); err != nil {
			// Find the operation that made the vetoed change. An operation can change many nodes,
			// but its result has only one path, so also match ancestors and descendants of that
			// path.
			err.Index = max(0, slices.IndexFunc(results, func(r Result) bool {
				return r.Kind != OpCheck && r.Kind != OpRead && (nodepath.Within(err.Path, r.Path) || nodepath.Within(r.Path, err.Path))
			}))
			return err
		}
	}
	for i := range results {
		if !results[i].Kind.ChangesMetadata() {
			continue
		}
		if err := check(results[i].Path); err != nil {
			err.Index = i
			return err
		}
	}
	return nil
}

// Holds evaluates an OpCheck without changing the tree. It returns nil if the condition holds, and
// otherwise the error that Apply would return. CodeNoNode, CodeNodeExists, CodeBadVersion and
// CodeMismatch mean that the condition is false. The errors of [Op.Validate] mean that op is
// invalid, as does CodeBadArguments if op is not an OpCheck.
func (t *Tree) Holds(op *Op) *Error {
	if op.Kind != OpCheck {
		return &Error{Code: CodeBadArguments, Path: clip(op.Path), Detail: "a condition is a check, not a " + op.Kind.String()}
	}
	if err := op.Validate(); err != nil {
		return err
	}
	return op.Guard.holds(&Txn{}, op.Path, t.Get(op.Path))
}

// admit runs the checks on op that do not depend on the tree.
func (txn *Txn) admit(op *Op) *Error {
	if op.Kind == OpCreate && op.Mode.Kind() == Ephemeral && txn.Owner == 0 {
		return &Error{Code: CodeBadArguments, Path: clip(op.Path), Detail: "an ephemeral node needs a session that owns it"}
	}
	if err := op.validate(txn.Rules, txn.Caller != nil && txn.Caller.Administrator(), txn.storedBytesMax(), txn.pathBytesMax()); err != nil {
		return err
	}
	if txn.Caller.LacksLoginAt(op.Path) || op.To != "" && txn.Caller.LacksLoginAt(op.To) {
		return &Error{Code: CodeNoAuth, Path: op.Path, Detail: "log in first"}
	}
	return checkNamespace(txn.Caller, op)
}

func checkEmpty(n *Node) *Error {
	if n.children() == 0 {
		return nil
	}
	return &Error{Code: CodeNotEmpty, Path: n.at.path, Detail: "its children come first, it has " + strconv.FormatInt(n.children(), 10)}
}

// apply runs one operation and appends its effects to changes. On error the tree may be partially
// modified, and the caller must roll it back.
func (t *Tree) apply(txn Txn, op *Op, changes []Change) (Result, []Change, *Error) {
	if t.waivesPermission(&txn, op) {
		txn.Caller = nil
	}
	if err := txn.admit(op); err != nil {
		return Result{}, nil, err
	}
	switch {
	case op.Kind != OpCreate:
	case op.Flags&CreateResult != 0:
		return t.createResult(txn, op, changes)
	case op.Key != nil:
		return t.createKeyed(txn, op, changes)
	case t.spent.duplicate != "" && nodepath.Parent(op.Path) == t.spent.duplicate:
		return Result{Path: op.Path, Kind: OpCreate, Existed: true}, changes, nil
	default:
		return t.create(txn, op, changes)
	}
	n := t.Get(op.Path)
	if err := t.mayChange(txn.Caller, op, n); err != nil {
		return Result{}, nil, err
	}
	if op.Kind == OpRead {
		result, err := t.read(op, n)
		return result, changes, err
	}
	if op.Kind == OpSetACL && n != nil {
		result, err := t.setACL(txn, op, n)
		return result, changes, err
	}
	if op.Kind == OpIncr && n == nil && op.Flags&CreateIfAbsent != 0 && op.Guard == (Guard{}) {
		return t.createNumber(txn, op, changes)
	}
	result := Result{Path: op.Path, Kind: op.Kind}
	if n == nil && txn.deletesReaped(op) {
		return result, changes, nil
	}
	if err := op.Guard.holds(&txn, op.Path, n); err != nil {
		return Result{}, nil, err
	}
	switch op.Kind {
	case OpDelete:
		if txn.Rules.Has(feature.Roles) && n.children() > 0 && nodepath.Parent(op.Path) == access.NamespaceParent && t.HasOnlyLeftovers(n) {
			return result, t.unlinkAll(&txn, n.at.tree(n.at.size()), changes), nil
		}
		if err := checkEmpty(n); err != nil {
			return Result{}, nil, err
		}
		return result, t.dropProgress(&txn, op.Path, t.unlink(&txn, changes, n.at)), nil
	case OpSet:
		next := n.withData(txn, op)
		if err := cmp.Or(mayRaise(txn.Caller, op, n), next.raiseCounters(&txn, op)); err != nil {
			return Result{}, nil, err
		}
		if err := t.bind(next, op.Lease); err != nil {
			return Result{}, nil, err
		}
		t.do(step{old: n, new: next})
		result.Stat = next.Stat()
		return result, append(changes, Change{Type: DataChanged, Path: n.at.path, Old: n, New: next}), nil
	case OpRaise:
		result, err := t.raise(&txn, op, n)
		return result, changes, err
	case OpIncr:
		return t.increment(txn, op, n, changes)
	case OpDraw:
		return t.draw(txn, op, n, changes)
	case OpReserve:
		return t.reserve(txn, op, n, changes)
	case OpDeleteTree:
		return t.deleteTree(txn, op, n, changes)
	case OpCopyTree, OpMoveTree:
		return t.copyTree(txn, op, n, changes)
	}
	return result, changes, nil // OpCheck
}

// deletesReaped reports whether op is an unguarded delete of a path in txn.Reaped.
func (txn *Txn) deletesReaped(op *Op) bool {
	deletes := op.Kind == OpDelete || op.Kind == OpDeleteTree
	return deletes && op.Guard == (Guard{}) && txn.Reaped != nil && txn.Reaped.Contains(op.Path)
}

// read applies an OpRead to n, which is nil if the node does not exist.
func (t *Tree) read(op *Op, n *Node) (Result, *Error) {
	if n == nil {
		return Result{Path: op.Path, Kind: OpRead}, nil
	}
	t.spent.read += n.data.len()
	if t.spent.read > max(MaxDataBytes, n.data.len()) { // any one node can be read
		return Result{}, &Error{Code: CodeTooLarge, Path: op.Path, Detail: "the data read in one transaction exceed " +
			strconv.Itoa(MaxDataBytes) + " bytes; read them in several"}
	}
	return Result{Path: n.at.path, Kind: OpRead, Stat: n.Stat(), Existed: true, Data: n.Data()}, nil
}
