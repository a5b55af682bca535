package znode

import (
	"math"
	"strconv"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// Txn holds the parameters of a transaction, other than its operations. They come from the proposer
// or the replicated state, so they are the same on every replica.
type Txn struct {
	Zxid    Zxid   // the transaction's zxid; greater than all earlier ones
	TimeMS  int64  // the proposer's wall clock, ms since 1970; for Stat and OpReserve
	ClockMS int64  // the cluster clock, ms; expiry depends on it alone (M-11)
	Owner   uint64 // the writing session, which owns any ephemeral nodes created

	SlackMS int32  // how far ClockMS is padded beyond the cluster clock
	Cluster uint32 // for OpReserve: distinguishes ClockMS from other clusters' clocks

	Caller *access.Caller // the writer's identity; nil may write any path that is not reserved

	Rules feature.Rules // the rules of the cluster's feature level

	// ZooKeeper marks a transaction from a ZooKeeper client. Its guards compare only the low 31
	// bits of a version, and it may contain up to MaxOpsZooKeeper operations.
	ZooKeeper bool

	// Full rejects the transaction with CodeNoSpace if it adds nodes or data overall.
	Full bool
	// Capacity, if nonzero, rejects the transaction with CodeNoSpace if it grows [Tree.Footprint]
	// beyond this many bytes.
	Capacity int64

	// Headroom lets coordination writes, such as acquiring a lock, exceed Full, Capacity and quotas
	// by a bounded amount (feature level 13). See the package comment.
	Headroom bool
	// Conditional indicates that the caller has checked a precondition itself, rather than through
	// an Op's Guard. When the transaction is ranked for Headroom, every set then counts as guarded.
	Conditional bool

	// Fenced indicates that the caller has already checked a node's czxid. When the transaction is
	// ranked for Headroom, this counts as an OpCheck of the czxid.
	Fenced bool

	// ResultBytesMax, if not zero, rejects the transaction with CodeThrottled if its encoded results
	// may be larger.
	ResultBytesMax int64

	// LimitReserved applies Full and Capacity to reserved nodes too, which are otherwise exempt.
	LimitReserved bool

	// KeepsVersions keeps [Tree.Release] from advancing versions.
	KeepsVersions bool

	// Items, if not zero, makes queue items take their sequence numbers from a tree-wide counter
	// rather than from their parent's counter (feature level 14).
	Items ItemNumbering

	// Reaped, if not nil, contains the paths of absent nodes that an unguarded delete treats as
	// already deleted, instead of failing with CodeNoNode (only at feature level 14).
	Reaped interface{ Contains(path string) bool }

	// Veto, if not nil, can reject a transaction that would otherwise succeed. It is called with
	// the path of each node that is created, deleted, set, raised or given an ACL. Veto is an
	// interface because a func field would make Txn incomparable.
	Veto interface {
		Veto(path string) *Error
		// MayRelease reports whether n, an ephemeral node or a lease that owns nodes, can be deleted
		// without a call of Veto.
		MayRelease(n *Node) bool
		// IsReadOnly reports whether path is in a subtree that must not change.
		IsReadOnly(path string) bool
	}
}

// version returns v as this transaction's guards compare it: truncated to 31 bits for ZooKeeper.
func (txn *Txn) version(v int64) int64 {
	if txn.ZooKeeper {
		return v & math.MaxInt32
	}
	return v
}

// storedBytesMax returns the most data that any node can hold. Only etcd keys can be written with
// more than [MaxDataBytes], but they can be mirrored to any path.
func (txn *Txn) storedBytesMax() int {
	if txn.Rules.Has(feature.Breaks) {
		return nodepath.EtcdValueBytesMax
	}
	return MaxDataBytes
}

func (txn *Txn) pathBytesMax() int {
	if txn.Rules.Has(feature.LongPaths) {
		return MaxLongPathBytes
	}
	return MaxPathBytes
}

// ValidatePath is like the function [ValidatePath], with the path limit of txn.
func (txn *Txn) ValidatePath(path string) *Error { return validate(path, false, txn.pathBytesMax()) }

// Validate is like [Op.Validate], with the path limit of txn.
func (txn *Txn) Validate(op *Op) *Error {
	return op.validate(txn.Rules, true, nodepath.EtcdValueBytesMax, txn.pathBytesMax())
}

func (txn *Txn) maxOps() int {
	if txn.ZooKeeper {
		return MaxOpsZooKeeper
	}
	return MaxOps
}

// OpKind is the kind of an operation. The numbers are part of the log format.
type OpKind uint8

const (
	OpCreate OpKind = 1 // creates a node below an existing parent
	OpDelete OpKind = 2 // deletes a node without children
	OpSet    OpKind = 3 // replaces the data of a node
	OpCheck  OpKind = 4 // checks that the node matches the guard, which may require its absence

	OpDeleteTree OpKind = 7  // deletes a node and everything below it
	OpCopyTree   OpKind = 8  // copies a subtree to a path that does not exist yet
	OpMoveTree   OpKind = 9  // moves a subtree to a path that does not exist yet
	OpRead       OpKind = 12 // returns a node's data and stat mid-transaction; it may be absent
	OpSetACL     OpKind = 13 // replaces the access control list of a node
	OpIncr       OpKind = 15 // adds to the decimal integer in a node; empty data counts as 0
	OpDraw       OpKind = 21 // takes tokens from a token bucket; concurrent draws do not conflict
	OpReserve    OpKind = 22 // refills the token bucket in a node, and reserves tokens
	OpRaise      OpKind = 23 // raises a node's sequence counter, and fires no watch
)

// ChangesMetadata reports whether the operation modifies its node without reporting a [Change].
func (k OpKind) ChangesMetadata() bool { return k == OpSetACL || k == OpRaise }

// String returns the name of the operation in lower case.
func (k OpKind) String() string {
	switch k {
	case OpCreate:
		return "create"
	case OpDelete:
		return "delete"
	case OpSet:
		return "set"
	case OpCheck:
		return "check"
	case OpDeleteTree:
		return "delete tree"
	case OpCopyTree:
		return "copy tree"
	case OpMoveTree:
		return "move tree"
	case OpRead:
		return "read"
	case OpSetACL:
		return "set acl"
	case OpIncr:
		return "incr"
	case OpDraw:
		return "draw"
	case OpReserve:
		return "reserve"
	case OpRaise:
		return "raise"
	}
	return "op(" + strconv.Itoa(int(k)) + ")"
}

// CreateFlags are options of a create.
type CreateFlags uint8

const (
	// CreateParents creates missing parents, as persistent nodes without data.
	CreateParents CreateFlags = 1 << iota
	// CreateContainers creates missing parents as containers.
	CreateContainers
	// CreateIfAbsent makes the create succeed if the node exists; see Result.Existed. It then has no
	// effect, except for [Txn.Keeps]. It cannot be combined with a sequential mode.
	CreateIfAbsent
	// CreateKeyed announces Op.Key, so that a cluster below feature level 16 rejects the create
	// instead of ignoring the key.
	CreateKeyed
	// CreateResult makes the create store a result of the queue item at Op.Path, since feature level
	// 17. See [Tree.createResult].
	CreateResult
)

// Op is one operation of a transaction. Fields that its kind does not use are
// ignored.
type Op struct {
	Kind  OpKind
	Path  string // the target node; for a sequential create, without the suffix
	Data  []byte // OpCreate, OpSet, OpDraw, OpReserve; empty and nil are the same
	Null  bool   // OpCreate, OpSet: store null data and ignore Data; see [Node.Null]
	Mode  Mode   // OpCreate, and OpIncr with CreateIfAbsent
	TTLMS int64  // used with Mode: 1 to MaxTTLMS for the TTL modes, otherwise 0
	// Flags applies to OpCreate and OpIncr. OpIncr creates a missing node only if CreateIfAbsent is
	// set and Guard is empty.
	Flags CreateFlags
	// Provisional makes an OpCreate use containers in place of persistent nodes, for the node itself
	// and for missing parents. It is ignored below feature level 16, where a container would lose
	// whatever someone stores in it. See [Node.isProvisional].
	Provisional bool
	// Guard applies to all kinds except OpCreate and OpRead. It checks the source node for
	// OpCopyTree and OpMoveTree, and the ACL version for OpSetACL.
	Guard Guard
	To    string // OpCopyTree, OpMoveTree: the path of the copy
	// ACL is the new ACL for OpSetACL, or the ACL of a created node and any parents created with
	// it. Nil means no ACL.
	ACL   access.List
	Delta int64 // OpIncr: the amount to add. OpDraw: the number of tokens

	// Lease, if not nil, makes an OpCreate or OpSet bind the node to that lease, or unbind it if
	// the ID is 0. See [Node.Lease]. The native protocol carries this field only for an OpCreate,
	// since feature level 16.
	Lease *int64

	// Counters, if not nil, makes an OpCreate or OpSet raise the node's counters to at least these
	// values. An OpRaise uses only the sequence counter.
	Counters *Counters

	Key *JobKey // OpCreate with CreateKeyed, since feature level 16
}

// Result is the outcome of one operation of a transaction that was applied.
type Result struct {
	Path string // the node's path, with any sequential suffix; the destination of a copy or move
	// Stat is the node's stat immediately after this operation. It is zero for OpDelete,
	// OpDeleteTree and OpCheck (T-4).
	Stat Stat
	Kind OpKind

	Existed bool   // OpRead, OpIncr, OpCreate with CreateIfAbsent or a Key: the node already existed
	Data    []byte // OpRead, OpDraw, OpReserve; shared, must not be modified
	// Count is the number of nodes deleted or created for OpDeleteTree, OpCopyTree and OpMoveTree,
	// the sum for OpIncr, and the count defined by package tokenbucket for OpReserve.
	Count int64
}

// ChangeType is what happened to a node. The numbers are those of ZooKeeper's events;
// number 4, children changed, is derived in package watch.
type ChangeType uint8

const (
	Created     ChangeType = 1 // the node was created
	Deleted     ChangeType = 2 // the node was deleted
	DataChanged ChangeType = 3 // the node was set, possibly to the same data
)

// String returns the type as one lower-case word.
func (c ChangeType) String() string {
	switch c {
	case Created:
		return "created"
	case Deleted:
		return "deleted"
	case DataChanged:
		return "changed"
	}
	return "change(" + strconv.Itoa(int(c)) + ")"
}

// Change is one change of one node. Creating or deleting a node also changes its
// parent's list of children. The versions are those right before and right after this
// change, even if later operations of the transaction change the nodes again; but see
// [feature.BulkDeletes].
type Change struct {
	Type ChangeType
	Path string

	Old, New             *Node // the node before and after; nil if there was none
	OldParent, NewParent *Node // Created, Deleted: the parent before and after; nil for DataChanged
}

// String returns the type and the path.
func (c Change) String() string { return c.Type.String() + " " + c.Path }

// rejectSince returns err if change is in effect, and otherwise nil.
func (txn *Txn) rejectSince(change feature.Level, err *Error) *Error {
	if txn.Rules.Has(change) {
		return err
	}
	return nil
}
