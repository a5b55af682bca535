package znode

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// Precheck returns the error that txn's caller would get for an operation on path, whatever its
// data, or nil. It changes nothing, and ignores quotas. The reserved nodes count as read-only.
//
// An OpCreate includes missing parents, and disregards an existing node. An OpDelete is of a node
// that the caller would create first. OpSet and OpDeleteTree have an mzxid guard on each node, so
// they also need read permission.
func (t *Tree) Precheck(txn *Txn, kind OpKind, path string) *Error {
	c, op := txn.Caller, &Op{Kind: kind, Path: path}
	if kind != OpSetACL {
		op.Guard = op.Guard.AndMzxid(1)
	}
	if err := validateWritePath(path, false, false, MaxLongPathBytes); err != nil {
		return err
	}
	if path == "/" && kind != OpSet && kind != OpSetACL {
		return &Error{Code: CodeBadArguments, Path: path, Detail: "the root always exists"}
	}
	if err := checkNamespace(c, op); err != nil {
		return err
	}
	switch n := t.Get(path); {
	case kind == OpCreate:
		return t.precheckCreate(txn, path)
	case kind == OpDelete:
		if parent := t.Get(nodepath.Parent(path)); parent != nil {
			return permit(c, access.Delete, parent)
		} else if !c.Allowed(access.Delete, nodepath.Parent(path), nil) {
			return noAuth(access.Delete, nodepath.Parent(path))
		}
		return nil
	case n == nil:
		return cmp.Or(mayAsk(c, path), &Error{Code: CodeNoNode, Path: path, Detail: "the node does not exist"})
	case kind == OpDeleteTree:
		if err := t.mayChange(c, op, n); err != nil {
			return err
		}
		return t.precheckDescendants(c, op, n)
	default:
		return t.mayChange(c, op, n)
	}
}

func (t *Tree) precheckCreate(txn *Txn, path string) *Error {
	granted, above := txn.grantCreates(path, path), nodepath.Parent(path)
	for ; t.Get(above) == nil; above = nodepath.Parent(above) {
		granted = granted && txn.grantCreates(above, path)
	}
	if err := permit(txn.Caller, access.Create, t.Get(above)); err != nil && !granted {
		return err
	}
	if t.Get(above).Kind() == Ephemeral {
		return &Error{Code: CodeNoChildrenForEphemerals, Path: above, Detail: "an ephemeral node cannot have children"}
	}
	if dir, name, _ := strings.Cut(belowEtcdRoot(path), "/"); (dir == "keys" || dir == LeasesName) && strings.Contains(name, "/") {
		return &Error{Code: CodeBadArguments, Path: path, Detail: "etcd keys and leases cannot have children"}
	}
	return nil
}

func (t *Tree) precheckDescendants(c *access.Caller, op *Op, top *Node) (err *Error) {
	if top.at.size() > MaxTreeNodes {
		return &Error{Code: CodeTooMany, Path: op.Path, Detail: "the subtree has more than " + strconv.Itoa(MaxTreeNodes) + " nodes; use cox deleteall"}
	}
	if !c.AllowedThroughout(access.Read, op.Path) || !c.AllowedThroughout(access.Delete, op.Path) {
		t.Walk(op.Path, op.Path, func(n *Node) bool {
			if t.mayChange(c, op, n) != nil { // its error would name a node that c may not be allowed to list
				err = &Error{Code: CodeNoAuth, Path: op.Path, Detail: "this needs permission to read and delete every node below it"}
			}
			return err == nil
		})
	}
	return err
}
