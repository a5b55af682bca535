package znode

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// Stat holds a node's metadata (rules S-1 to S-7). All numbers are 64-bit, and ZooKeeper's 32-bit
// fields are derived from them (S-3).
type Stat struct {
	Czxid       Zxid   // transaction that created the node
	Mzxid       Zxid   // transaction that last set its data
	Pzxid       Zxid   // transaction that last created or deleted a child of it
	CtimeMS     int64  // wall clock when it was created, ms since 1970; for information only
	MtimeMS     int64  // wall clock when its data was last set
	Version     int64  // number of times the data was set
	Cversion    int64  // number of creates and deletes of children
	Aversion    int64  // number of changes of the ACL
	Owner       uint64 // session or etcd lease that owns an ephemeral node, else 0
	DataLength  int64  // bytes of data
	NumChildren int64
	Kind        Kind
	TTLMS       int64 // a TTL node's lifetime in ms of cluster time; otherwise 0
}

// Node is one version of a node. It never changes: a write replaces it by the next
// version. Its methods need no lock, even after the node was overwritten or deleted.
//
// Its size, 80 bytes, is an allocator size class. Fields that most nodes do not need are in extra.
type Node struct {
	at      *place
	extra   *extra // nil for a persistent node that has never had an ACL or a child
	data    value
	czxid   Zxid
	mzxid   Zxid
	ctimeMS int64
	mtimeMS int64
	version int64
	hash    uint64 // this version's contribution to Tree.Digest
}

// extra holds the fields that most nodes do not need. It is immutable and shared between versions.
type extra struct {
	owner    uint64 // Ephemeral: the session, or the lease
	ttlMS    int64  // TTL: the lifetime
	touchMS  int64  // Container, TTL: cluster time when created or last set; see also [Node.lingerAfter]
	aversion int64
	kind     Kind
	role     Role
	leased   bool // see [Node.Lease]
	acl      *acl // nil for a node without an access control list

	pzxid    Zxid  // 0 if it equals czxid
	created  int64 // children ever created (C in rule S-1); the next sequential suffix
	children int64 // current number of children

	seldom *seldom // nil if all its fields are zero
}

// seldom holds the fields that most extras do not need, which keeps an extra at 80 bytes. It is
// immutable.
type seldom struct {
	dueZxid Zxid // see [Record].DueZxid
	origin  Origin
}

func newSeldom(dueZxid Zxid, origin Origin) *seldom {
	if dueZxid == 0 && origin == (Origin{}) {
		return nil
	}
	return &seldom{dueZxid, origin}
}

func (s *seldom) get() seldom {
	if s == nil {
		return seldom{}
	}
	return *s
}

// ordinary is the zero extra, which rare returns for nodes whose extra is nil.
var ordinary extra

func (n *Node) rare() *extra {
	if n.extra == nil {
		return &ordinary
	}
	return n.extra
}

// Path returns the full path.
func (n *Node) Path() string { return n.at.path }

// Name returns the last component of the path, "" for the root. It shares the
// path's memory.
func (n *Node) Name() string {
	return nodepath.Name(n.at.path)
}

// Data returns the node's data, or nil if it is empty or [Node.Null]. The slice is shared: the
// caller may retain it but must not modify it.
func (n *Node) Data() []byte { return n.data.bytes() }

// Null reports whether the node's data is null. Only ZooKeeper clients distinguish null data from
// empty data.
func (n *Node) Null() bool { return n.data.null }

// Created returns the number of children ever created (C in rule S-1), which is the suffix of the
// next sequential child.
func (n *Node) Created() int64 { return n.rare().created }

func (n *Node) children() int64 { return n.rare().children }

func (n *Node) pzxid() Zxid { return max(n.czxid, n.rare().pzxid) }

// setChildren sets the fields that describe n's children. n must not be in the tree yet.
func (n *Node) setChildren(pzxid Zxid, created, children int64) {
	x := *n.rare()
	x.pzxid, x.created, x.children = pzxid, created, children
	n.setExtra(x)
}

func (n *Node) setExtra(x extra) {
	if x.pzxid == n.czxid {
		x.pzxid = 0
	}
	n.extra = nil
	if x != ordinary {
		n.extra = new(x)
	}
}

// ACL returns the node's access control list, which must not be modified; nil if it has none.
func (n *Node) ACL() access.List {
	if n.extra == nil || n.extra.acl == nil {
		return nil
	}
	return n.extra.acl.list
}

// Newest returns the node's current version, or its final version if it was deleted. The result may
// be n itself. The ACL of the newest version also governs access to the node's earlier versions.
// The caller must hold the tree's lock.
func (n *Node) Newest() *Node { return n.at.node }

// Kind returns the kind of the node.
func (n *Node) Kind() Kind { return n.rare().kind }

// isTTL reports whether n, which may be nil, is a TTL node.
func (n *Node) isTTL() bool { return n != nil && n.Kind() == TTL }

// Stat returns the node's Stat. It reports a container that stays because of its data or ACL as
// persistent, so that a client that copies the node does not make it temporary.
func (n *Node) Stat() Stat {
	x := n.rare()
	kind := x.kind
	if x.role != 0 && n.isKept() {
		kind = Persistent
	}
	return Stat{
		Czxid:       n.czxid,
		Mzxid:       n.mzxid,
		Pzxid:       n.pzxid(),
		CtimeMS:     n.ctimeMS,
		MtimeMS:     n.mtimeMS,
		Version:     n.version,
		Cversion:    2*x.created - x.children,
		Aversion:    x.aversion,
		Owner:       x.owner,
		DataLength:  n.data.len(),
		NumChildren: x.children,
		Kind:        kind,
		TTLMS:       x.ttlMS,
	}
}

// newNode returns the first version of a node, with a newly allocated place. If it is a
// container, origin is roleExplicit or roleParent.
func newNode(txn Txn, path string, op *Op, list *acl, origin Role) *Node {
	n := &Node{
		at:      &place{path: path},
		data:    valueOf(op.Data, op.Null),
		czxid:   txn.Zxid,
		mzxid:   txn.Zxid,
		ctimeMS: txn.TimeMS,
		mtimeMS: txn.TimeMS,
	}
	switch kind := op.Mode.Kind(); kind {
	case Ephemeral:
		n.extra = &extra{kind: kind, owner: txn.Owner}
	case Container, TTL:
		n.extra = &extra{kind: kind, role: txn.roleOf(kind, origin), ttlMS: op.TTLMS, touchMS: txn.ClockMS}
	}
	if list != nil {
		x := *n.rare()
		x.acl = list
		n.extra = &x
	}
	n.hash = n.contentHash() + n.metaHash()
	return n
}

// copied returns a childless copy of n at path, created by txn, with n's data, kind and TTL. Once
// n's children have been copied too, the copy's child counters equal n's, so it never reuses one of
// n's sequential names.
func (n *Node) copied(txn Txn, path string) *Node {
	c := &Node{
		at:      &place{path: path},
		data:    n.data,
		czxid:   txn.Zxid,
		mzxid:   txn.Zxid,
		ctimeMS: txn.TimeMS,
		mtimeMS: txn.TimeMS,
	}
	was := n.rare()
	x := extra{kind: was.kind, role: was.role, owner: was.owner, ttlMS: was.ttlMS, acl: was.acl, created: was.created - was.children}
	if x.kind.Expires() {
		x.touchMS = txn.ClockMS
	}
	c.setExtra(x)
	c.hash = c.contentHash() + c.metaHash()
	return c
}

// withData returns the version of n after a set.
func (n *Node) withData(txn Txn, op *Op) *Node {
	next := *n
	next.data = valueOf(op.Data, op.Null)
	next.mzxid = txn.Zxid
	next.mtimeMS = txn.TimeMS
	next.version++
	if n.Kind().Expires() { // a set restarts the lifetime (rule M-9)
		x := *n.extra
		x.touchMS = txn.ClockMS
		x.role &^= roleProvisional
		next.extra = &x
	}
	next.hash = next.contentHash() + next.metaHash()
	return &next
}

// withACL returns the next version of n with its ACL replaced by list, which may be nil.
func (n *Node) withACL(list *acl) *Node {
	next := *n
	x := *n.rare()
	x.acl = list
	x.aversion++
	if x.role != 0 {
		x.role |= roleACLSet
	}
	next.extra = &x
	next.hash = n.hash - n.metaHash() + next.metaHash()
	return &next
}

// withChild returns the version of n after one more child was created.
func (n *Node) withChild(zxid Zxid) *Node {
	return n.withChildren(zxid, n.Created()+1, n.children()+1)
}

// withoutChildren returns the version of n after some of its children were deleted.
func (n *Node) withoutChildren(zxid Zxid, deleted int) *Node {
	return n.withChildren(zxid, n.Created(), n.children()-int64(deleted))
}

func (n *Node) withChildren(zxid Zxid, created, children int64) *Node {
	next := *n
	next.setChildren(max(n.pzxid(), zxid), created, children) // pzxid never decreases (rule S-6)
	next.hash = n.hash - n.metaHash() + next.metaHash()
	return &next
}

// Before reconstructs the version of n that preceded the given numbers of child creations and
// deletions, assuming that nothing else has changed. pzxid is that version's pzxid. A change
// history uses Before so that it need not store old versions of parents. Before needs no lock.
func (n *Node) Before(created, deleted int64, pzxid Zxid) *Node {
	was := *n
	was.setChildren(pzxid, n.Created()-created, n.children()+deleted-created)
	was.hash = n.hash - n.metaHash() + was.metaHash()
	return &was
}
