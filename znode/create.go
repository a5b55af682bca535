package znode

import (
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// create applies a validated OpCreate.
func (t *Tree) create(txn Txn, op *Op, changes []Change) (Result, []Change, *Error) {
	fail := func(code Code, path, detail string) (Result, []Change, *Error) {
		return Result{}, nil, &Error{Code: code, Path: path, Detail: detail}
	}
	if op.Path == "/" && !op.Mode.Sequential() {
		root := t.Get(op.Path)
		if err := permit(txn.Caller, access.Read, root); err != nil {
			return Result{}, nil, err
		}
		if op.Flags&CreateIfAbsent != 0 {
			return existed(root), changes, nil
		}
		return fail(CodeNodeExists, op.Path, "the root always exists")
	}
	list, err := t.resolve(txn.Caller, op)
	if err != nil {
		return Result{}, nil, err
	}
	above := nodepath.Parent(op.Path)
	parent := t.Get(above)
	if parent != nil {
		if err := permit(txn.Caller, access.Create, parent); err != nil && (op.Mode.Sequential() || !txn.grantCreates(op.Path, op.Path)) {
			return Result{}, nil, err
		}
	} else {
		if op.Flags&(CreateParents|CreateContainers) == 0 {
			return fail(CodeNoNode, above, "the parent is absent; create it first, or ask for the parents to be made")
		}
		if parent, changes, err = t.makeParents(txn, op, above, list, changes); err != nil {
			return Result{}, nil, err
		}
	}
	path, taken := op.Path, ""
	if op.Mode.Sequential() {
		path, taken = withSuffix(op.Path, t.nextSuffix(&txn, op, parent)), "somebody chose the name with the next suffix; use another prefix"
	}
	if n := t.Get(path); n != nil {
		if op.Flags&CreateIfAbsent != 0 {
			if err := permit(txn.Caller, access.Read, n); err != nil {
				return Result{}, nil, err
			}
			if txn.Keeps(op, n) {
				n = t.addRole(n, roleKept)
			}
			return existed(n), changes, nil
		}
		return fail(CodeNodeExists, path, taken)
	}
	if parent.Kind() == Ephemeral {
		return fail(CodeNoChildrenForEphemerals, above, "create it below a node that is not ephemeral")
	}
	if op.Mode.Kind() == Ephemeral && t.EphemeralCount(txn.Owner) >= MaxEphemeralsPerOwner {
		return fail(CodeTooMany, path, "the session has "+strconv.Itoa(MaxEphemeralsPerOwner)+
			" ephemeral nodes, the limit; spread them over several sessions")
	}
	op, origin := txn.applyProvisional(op)
	n := newNode(txn, path, op, list, origin)
	if err := n.raiseCounters(&txn, op); err != nil {
		return Result{}, nil, err
	}
	if err := t.bind(n, op.Lease); err != nil {
		return Result{}, nil, err
	}
	if parent, err = t.admitContender(&txn, parent, n); err != nil {
		return Result{}, nil, err
	}
	parent = t.markQueue(t.keepPlace(&txn, parent), path)
	changes = append(changes, t.link(txn.Zxid, parent, n))
	return Result{Path: path, Kind: OpCreate, Stat: n.Stat()}, changes, nil
}

// existed returns the result of a create whose node n already exists.
func existed(n *Node) Result {
	return Result{Path: n.at.path, Kind: OpCreate, Stat: n.Stat(), Existed: true}
}

// makeParents creates and returns the missing node whose path is given by above. It first creates
// any missing ancestors, from the top down. list is the ACL for the new nodes.
func (t *Tree) makeParents(txn Txn, op *Op, above string, list *acl, changes []Change) (*Node, []Change, *Error) {
	var absent []string // deepest first
	parent, bytes := (*Node)(nil), 0
	for path := above; parent == nil; path = nodepath.Parent(path) {
		parent = t.Get(path)
		if parent == nil { // the root always exists, so the loop ends
			absent = append(absent, path)
			bytes += len(path)
		}
	}
	target := op.Path
	if op.Mode.Sequential() {
		target = above // the final name is not known yet
	}
	denied := permit(txn.Caller, access.Create, parent)
	if denied != nil && slices.ContainsFunc(absent, func(path string) bool { return !txn.grantCreates(path, target) }) {
		return nil, nil, denied
	}
	if parent.Kind() == Ephemeral {
		return nil, nil, &Error{Code: CodeNoChildrenForEphemerals, Path: parent.at.path,
			Detail: "create it below a node that is not ephemeral"}
	}
	if err := t.spendNodes(int64(len(absent)), op); err != nil {
		return nil, nil, err
	}
	if err := t.spendBytes(int64(bytes), op); err != nil {
		return nil, nil, err
	}
	made := Op{Kind: OpCreate, Mode: ModePersistent}
	origin := roleParent
	switch {
	case op.Flags&CreateContainers != 0:
		made.Mode = ModeContainer
	case txn.isProvisional(op) && op.Mode != ModeContainer:
		made.Mode, origin = ModeContainer, roleParent|roleStandIn
	}
	for i := len(absent) - 1; i >= 0; i-- {
		list := list
		if denied != nil && !txn.grantCreates(absent[i], absent[i]) {
			list = nil // an ACL above the grant would extend the caller's permissions
		}
		// Clone the path, which is a substring of op.Path. Otherwise the ancestor would keep all of
		// op.Path in memory after the node that op creates is deleted.
		n := newNode(txn, strings.Clone(absent[i]), &made, list, origin)
		changes = append(changes, t.link(txn.Zxid, parent, n))
		parent = n
	}
	return parent, changes, nil
}
