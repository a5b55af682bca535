package znode

import (
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// acl is an access control list. Nodes with equal lists share one.
type acl struct {
	list access.List
	text string
	used int64 // number of current nodes with this ACL
}

// hash returns the ACL's contribution to the hash of the node at path. It is 0 for a nil ACL, so
// that a tree without ACLs has the same digest as in releases that predate ACLs.
func (a *acl) hash(path string) uint64 {
	if a == nil {
		return 0
	}
	var d xxhash.Digest
	d.Reset()
	d.WriteString(path)
	d.Write(zeroByte)
	d.WriteString(a.text)
	return d.Sum64()
}

// acls interns the ACLs of all current nodes, keyed by their text.
type acls map[string]*acl

// get returns the shared copy of list, or a new copy if no node uses it yet. It returns nil for an
// empty list.
func (t acls) get(list access.List) *acl {
	if len(list) == 0 {
		return nil
	}
	text := list.String()
	if a := t[text]; a != nil {
		return a
	}
	return &acl{list: slices.Clone(list), text: text} // drops capacity left by deduplication
}

// move updates the reference counts when node version old is replaced by next, either of which may
// be nil. It returns the change in ACL memory, in bytes.
func (t acls) move(old, next *Node) (grown int64) {
	was, is := old.acl(), next.acl()
	if was == is {
		return 0
	}
	if is != nil {
		is.used++
		if is.used == 1 {
			grown += next.ACLFootprint()
		}
		t[is.text] = is
	}
	if was != nil {
		was.used--
		if was.used == 0 {
			delete(t, was.text)
			grown -= old.ACLFootprint()
		}
	}
	return grown
}

func (n *Node) acl() *acl {
	if n == nil || n.extra == nil {
		return nil
	}
	return n.extra.acl
}

// permit returns CodeNoAuth if c lacks a permission on n.
func permit(c *access.Caller, want access.Perms, n *Node) *Error {
	if c.Allowed(want, n.at.path, n.ACL()) {
		return nil
	}
	return noAuth(want, n.at.path)
}

// grantCreates reports whether one of the caller's roles lets it create the node at path, on the
// way to target, without permission on the parent; see [access.Caller.GrantCreates]. It always
// reports false unless feature.Strict is set.
func (txn *Txn) grantCreates(path, target string) bool {
	return txn.Rules.Has(feature.Strict) && txn.Caller.GrantCreates(path, target)
}

func noAuth(want access.Perms, path string) *Error {
	return &Error{Code: CodeNoAuth, Path: path, Detail: "this needs permission to " + permitted[want] + " it"}
}

var permitted = map[access.Perms]string{
	access.Read: "read", access.Write: "write", access.Create: "create nodes below", access.Delete: "delete nodes below", access.Admin: "administer",
}

// mayChange checks the permissions that op needs on n or its parent, but not on its descendants. n
// is nil if the node does not exist. Call it before any check that could reveal something about n.
func (t *Tree) mayChange(c *access.Caller, op *Op, n *Node) *Error {
	if c.Administrator() {
		return nil
	}
	if n == nil {
		return mayAsk(c, op.Path)
	}
	want, on := access.Read, n
	switch op.Kind {
	case OpDelete, OpDeleteTree, OpMoveTree:
		want, on = access.Delete, t.Get(nodepath.Parent(n.at.path))
	case OpSet, OpIncr, OpDraw, OpReserve:
		want = access.Write
	case OpSetACL:
		want = access.Admin
	}
	if err := permit(c, want, on); err != nil && (want != access.Delete || !c.GrantDeletes(n.at.path)) {
		return err
	}
	// A write whose result reveals something about the data also needs read permission.
	if want != access.Read && (!op.Guard.VersionOnly() || op.Kind == OpIncr || op.Kind == OpDraw || op.Kind == OpReserve) {
		return permit(c, access.Read, n)
	}
	return nil
}

// MayDelete reports whether c has the permission to delete the existing node n.
func (t *Tree) MayDelete(c *access.Caller, n *Node) bool {
	return t.mayChange(c, &Op{Kind: OpDelete, Path: n.at.path}, n) == nil
}

// waivesPermission reports whether op deletes an ephemeral node of the writing session, which needs
// no permission. Closing the session would delete the node too, and a contender that cannot leave
// would block the others. ZooKeeper clients keep ZooKeeper's rule.
func (t *Tree) waivesPermission(txn *Txn, op *Op) bool {
	if op.Kind != OpDelete || txn.ZooKeeper || txn.Caller.Administrator() || !txn.Rules.Has(feature.OwnDeletes) {
		return false
	}
	n := t.Get(op.Path)
	return n != nil && n.Kind() == Ephemeral && n.Lease() == 0 && n.extra.owner == txn.Owner
}

// checkNamespace enforces namespace boundaries without looking at the tree, so that its errors
// reveal nothing about the nodes.
func checkNamespace(c *access.Caller, op *Op) *Error {
	for _, path := range [...]string{op.Path, op.To} {
		switch {
		case path == "" || !c.Excluded(path):
		case c.InNamespace(path):
			return &Error{Code: CodeNoAuth, Path: path, Detail: "this needs a role in the namespace"}
		default:
			return &Error{Code: CodeNoAuth, Path: path, Detail: "this needs a role that covers the etcd key"}
		}
	}
	if (op.Kind == OpDelete || op.Kind == OpDeleteTree || op.Kind == OpMoveTree) && c.Pinned(op.Path) {
		return &Error{Code: CodeNoAuth, Path: op.Path, Detail: "only administrators may remove a namespace root"}
	}
	return nil
}

// mayChangeAll checks the permissions on each node of a tree that is deleted, moved or copied.
func (t *Tree) mayChangeAll(c *access.Caller, kind OpKind, all []*place) *Error {
	if c.Administrator() {
		return nil
	}
	for _, p := range all {
		if kind != OpDeleteTree {
			if err := permit(c, access.Read, p.node); err != nil {
				return err
			}
		}
		if kind != OpCopyTree && p.node.children() > 0 {
			if err := permit(c, access.Delete, p.node); err != nil {
				return err
			}
		}
	}
	return nil
}

// MayRead returns CodeNoAuth if c may not read n, the node at path. If n is nil, it checks instead
// that c may learn that the node does not exist.
func MayRead(c *access.Caller, path string, n *Node) *Error {
	if n == nil {
		return mayAsk(c, path)
	}
	return permit(c, access.Read, n)
}

// mayAsk checks that c may learn that there is no node at path. The error is the same as for an
// unreadable node, so it does not reveal whether the node exists.
func mayAsk(c *access.Caller, path string) *Error {
	if c.MayAsk(path) {
		return nil
	}
	return noAuth(access.Read, path)
}

// setACL applies an OpSetACL to n.
func (t *Tree) setACL(txn Txn, op *Op, n *Node) (Result, *Error) {
	version := txn.version(n.rare().aversion)
	if want, ok := op.Guard.Version(); ok && want != version {
		return Result{}, badVersion(op.Path, "the version of its access control list", version, want)
	}
	list, err := t.resolve(txn.Caller, op)
	if err != nil {
		return Result{}, err
	}
	next := n.withACL(list)
	t.do(step{old: n, new: next})
	return Result{Path: op.Path, Kind: op.Kind, Stat: next.Stat()}, nil
}

// resolve returns the ACL that op assigns to a node, or nil if op has no ACL.
func (t *Tree) resolve(c *access.Caller, op *Op) (*acl, *Error) {
	if len(op.ACL) == 0 {
		return nil, nil
	}
	list, err := op.ACL.Resolve(c)
	if err != nil {
		return nil, &Error{Code: CodeInvalidACL, Path: strings.Clone(op.Path), Detail: err.Error()}
	}
	return t.acls.get(list), nil
}

// ACLChanges returns a number that grows whenever an existing node gets another ACL. It is local to
// t, and not part of the replicated state.
func (t *Tree) ACLChanges() uint64 { return t.aclChanges }
