package znode

import (
	"cmp"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// Import creates nodes exported from another service, in one transaction. It preserves their times,
// versions, zxids and child creation counts, so that sequential names continue where they left off.
// Parents must precede their children. A record for the root overwrites the existing root but keeps
// its children. TouchMS, Owner and NumChildren are ignored. The tree retains Path and Data.
//
// Import appends to changes as [Tree.Apply] does. It fails with the errors of [ValidatePath]; with
// CodeBadArguments for a reserved path, an ephemeral node, a zxid above txn.Zxid or an inconsistent
// record; with CodeNoNode for a missing parent; or with CodeInvalidACL or CodeNodeExists.
func (t *Tree) Import(txn Txn, nodes []Record, changes []Change) ([]Change, *Error) {
	done := changes
	for i := range nodes {
		change, err := t.importNode(txn, nodes[i])
		if err != nil {
			t.rollBack()
			err.Index = i
			return changes, err
		}
		done = append(done, change)
	}
	t.keep()
	return done, nil
}

func (t *Tree) importNode(txn Txn, r Record) (Change, *Error) {
	r.Owner = 0
	n, err := t.foreignNode(txn, r, MaxDataBytes)
	if err != nil {
		return Change{}, err
	}
	if r.Path != "/" {
		return t.linkForeign(n.czxid, n)
	}
	old := t.Get("/")
	n.at = old.at
	n.setChildren(max(old.pzxid(), n.pzxid()), max(old.Created(), n.Created()+old.children()), old.children())
	n.hash = n.contentHash() + n.metaHash()
	t.do(step{old: old, new: n})
	return Change{Type: DataChanged, Path: r.Path, Old: old, New: n}, nil
}

// Import is like [Tree.Import] for one node of an etcd keyspace, whose parent is not imported and
// counts it as a new child. r.Owner is the node's lease, and r.TouchMS is how much of its TTL has
// elapsed.
func (e *Editor) Import(r Record) *Error {
	txn, lease := e.txn, int64(r.Owner)
	txn.ClockMS -= r.TouchMS
	e.last, r.Owner = r.Path, 0
	n, err := e.tree.foreignNode(txn, r, nodepath.DataLimit(r.Path))
	if err != nil {
		return err
	}
	parent, err := e.tree.foreignParent(n)
	if err != nil {
		return err
	}
	if err := cmp.Or(permit(txn.Caller, access.Create, parent), e.tree.bind(n, &lease)); err != nil {
		return err
	}
	e.changes = append(e.changes, e.tree.link(txn.Zxid, parent, n))
	return nil
}

// foreignNode validates a record from another service and returns it as a childless node.
func (t *Tree) foreignNode(txn Txn, r Record, dataMax int) (*Node, *Error) {
	if err := validateWritePath(r.Path, false, false, txn.pathBytesMax()); err != nil {
		return nil, err
	}
	fail := func(detail string) (*Node, *Error) {
		return nil, &Error{Code: CodeBadArguments, Path: r.Path, Detail: detail}
	}
	list, err := t.resolve(txn.Caller, &Op{Path: r.Path, ACL: r.ACL})
	if err != nil {
		return nil, err
	}
	r.ACL, r.NumChildren, r.TouchMS = nil, 0, 0
	r.Role = txn.roleOf(r.Kind, roleExplicit|roleZooKeeper)
	if list != nil {
		r.ACL = list.list
	}
	if r.Kind.Expires() { // its lifetime restarts
		r.TouchMS = txn.ClockMS
	}
	switch broken := r.fault(dataMax); {
	case r.Kind == Ephemeral && r.Owner == 0:
		return fail("an ephemeral node belongs to a session of the other service; leave it out")
	case broken != "":
		return fail("it cannot be imported: " + broken)
	case txn.Rules.Has(feature.Accounts) && !r.hasHeadroom():
		return fail("it cannot be imported: a counter is out of range")
	case r.Version == 0 && r.Mzxid != r.Czxid, r.Version > 0 && r.Mzxid == r.Czxid && r.MtimeMS != r.CtimeMS:
		return fail("it cannot be imported: its version, zxids and times contradict each other")
	case max(r.Mzxid, r.Pzxid) > txn.Zxid:
		return fail("it has a later zxid than the import, " + txn.Zxid.String())
	}
	return nodeWithACL(&r, list), nil
}

// linkForeign adds n, a node returned by foreignNode, to the tree. It raises the pzxid of n's
// parent to at least zxid.
func (t *Tree) linkForeign(zxid Zxid, n *Node) (Change, *Error) {
	parent, err := t.foreignParent(n)
	if err != nil {
		return Change{}, err
	}
	// The parent was imported with a creation count that already includes this child, so do not
	// increment the count. Raise it only if it would be lower than the number of children.
	after := parent.withChildren(zxid, max(parent.Created(), parent.children()+1), parent.children()+1)
	t.do(step{in: parent.at, new: n})
	t.do(step{old: parent, new: after})
	return Change{Type: Created, Path: n.Path(), New: n, OldParent: parent, NewParent: after}, nil
}

// foreignParent returns the parent to which n, a node returned by foreignNode, can be added.
func (t *Tree) foreignParent(n *Node) (*Node, *Error) {
	above := nodepath.Parent(n.Path())
	parent := t.Get(above)
	switch {
	case parent == nil:
		return nil, &Error{Code: CodeNoNode, Path: above, Detail: "the parent is absent; import it first"}
	case t.Get(n.Path()) != nil:
		return nil, &Error{Code: CodeNodeExists, Path: n.Path()}
	case parent.Kind() == Ephemeral, parent.Origin().DeadlineMS != 0:
		return nil, &Error{Code: CodeNoChildrenForEphemerals, Path: above, Detail: "import into an empty tree"}
	}
	return parent, nil
}
