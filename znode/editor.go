package znode

import (
	"cmp"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// Editor changes the tree within one [Tree.Edit].
type Editor struct {
	tree    *Tree
	txn     Txn
	changes []Change
	last    string // the path of the latest operation
}

// Edit is like [Tree.Apply] for a transaction that reads the tree between its operations. If an
// [Editor] method fails, run must stop and return that error. Edit does not limit the number of
// operations, so the caller must.
func (t *Tree) Edit(txn Txn, changes []Change, run func(*Editor) *Error) ([]Change, *Error) {
	e, aclBytes := &Editor{tree: t, txn: txn, changes: changes}, t.aclBytes
	err := run(e)
	own := len(e.changes)
	if err == nil {
		e.changes, err = t.evictAndCheck(&txn, nil, e.changes, func() *Error {
			return t.checkLimits(&txn, nil, t.aclBytes-aclBytes, t.quotas.check(e.last, txn.Rules.Has(feature.Accounts)))
		})
	}
	if err == nil && txn.Veto != nil {
		err = t.veto(&txn, nil, e.changes[len(changes):own])
	}
	if err != nil {
		t.rollBack()
		return changes, err
	}
	t.keep()
	return e.changes, nil
}

// Do applies one operation.
func (e *Editor) Do(op *Op) (err *Error) {
	e.last = op.Path
	_, e.changes, err = e.tree.apply(e.txn, op, e.changes)
	return err
}

// DoPermitted is like Do, but checks no permissions, because the caller has authorized op.
func (e *Editor) DoPermitted(op *Op) *Error {
	caller := e.txn.Caller
	defer func() { e.txn.Caller = caller }()
	e.txn.Caller = nil
	return e.Do(op)
}

// Delete is equivalent to one OpDelete per node, but faster. The nodes must be distinct, in the
// tree, and childless before the call. On error no node is deleted, and attempted counts the nodes
// up to and including the one that failed.
func (e *Editor) Delete(nodes []*Node) (attempted int, err *Error) {
	all := make([]*place, len(nodes))
	op, permitted := Op{Kind: OpDelete}, ""
	for i, n := range nodes {
		all[i], op.Path = n.at, n.at.path
		err = e.txn.admit(&op)
		if parent := nodepath.Parent(op.Path); err == nil && parent != permitted && !e.txn.Caller.GrantDeletes(op.Path) {
			permitted, err = parent, e.tree.mayChange(e.txn.Caller, &op, n)
		}
		if err = cmp.Or(err, checkEmpty(n.Newest())); err != nil {
			return i + 1, err
		}
		e.last = op.Path
	}
	e.changes = e.tree.unlink(&e.txn, e.changes, all...)
	return len(nodes), nil
}
