package znode

import (
	"math"
	"strconv"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// Txn is what a transaction has besides its operations. It comes from the proposer or
// the replicated state, so it is the same on every replica.
type Txn struct {
	Zxid    Zxid   // of the transaction; larger than all before
	TimeMS  int64  // the proposer's wall clock, ms since 1970; for Stat and OpReserve
	ClockMS int64  // the cluster clock, ms; expiry depends on it alone (M-11)
	Owner   uint64 // the session that writes; it owns the ephemeral nodes that are created

	SlackMS int32  // for OpReserve: the padding in ClockMS
	Cluster uint32 // for OpReserve: distinguishes ClockMS from other clusters' clocks

	Caller *access.Caller // who writes; nil may write everywhere, but for what is reserved

	// ZooKeeper is for the clients of ZooKeeper: their guards have only the low 31
	// bits of a version, and there may be MaxOpsZooKeeper operations.
	ZooKeeper bool

	// Strict enables the rules of feature level 7: a grant can create its own path, a copy cannot
	// reveal digest hashes, a move cannot merge fencing tokens, and quotas limit the net growth of
	// the transaction rather than each operation.
	Strict bool

	// Full rejects the transaction with CodeNoSpace if it adds nodes or data overall.
	Full bool
	// Capacity, if not zero, does the same if the transaction grows [Tree.Footprint] beyond it.
	Capacity int64

	// Headroom lets coordination exceed Full, Capacity and quotas by a bounded amount, as feature
	// level 13 does. See the package comment.
	Headroom bool
	// Conditional says that the caller has checked a guard, which counts like one on each set.
	Conditional bool

	// Fenced says that the caller has checked the czxid of a node, which counts like an OpCheck.
	Fenced bool

	// Metadata enables the rules of feature level 9: paths and ACLs count as growth for Full and
	// Capacity, and against the [access.Quota.Allowance] of quotas with a hard byte limit. Imported
	// counters must leave headroom for later writes.
	Metadata bool
	// ResultBytesMax, if not zero, rejects the transaction with CodeThrottled if its encoded results
	// may be larger.
	ResultBytesMax int64

	// Breaks enables the rules of feature level 11: [Tree.Replicate] and [Tree.Release] follow rules
	// H-3 and H-4, and etcd keys can exceed [MaxDataBytes].
	Breaks bool

	// LimitReserved applies Full and Capacity to reserved nodes too, which are otherwise exempt.
	LimitReserved bool

	// LongPaths raises the path limit to [MaxLongPathBytes], as feature level 12 does.
	LongPaths bool

	// SkipsVersions makes [Tree.Release] advance versions too, and spare the counters of delayed queue
	// items, as feature level 12 does.
	SkipsVersions bool

	// KeepsVersions leaves versions unchanged despite SkipsVersions.
	KeepsVersions bool

	// KeepsPlaces records [Record].DueZxid, as feature level 13 does.
	KeepsPlaces bool

	// Items numbers queue items independently of their parents, as feature level 14 does.
	Items ItemNumbering

	// SparesReleases exempts deleting an ephemeral node, or the lease of one, from Veto, as feature
	// level 12 does.
	SparesReleases bool

	// SharesParents saves a version of the parent per node where one operation deletes successive
	// siblings. The first [Change] of such a run leads to the version after all of them, which the
	// others have as both OldParent and NewParent. The tree ends up the same.
	SharesParents bool

	// Veto, if not nil, can reject a transaction that would otherwise succeed. It is called with the
	// path of each node that is created, deleted, set or given an ACL. A func would make Txn
	// incomparable.
	Veto interface{ Veto(path string) *Error }
}

// version returns what a guard of this transaction is compared with.
func (txn *Txn) version(v int64) int64 {
	if txn.ZooKeeper {
		return v & math.MaxInt32
	}
	return v
}

// storedBytesMax returns the most data that any node can hold. Only etcd keys can be written with
// more than [MaxDataBytes], but they can be mirrored to any path.
func (txn *Txn) storedBytesMax() int {
	if txn.Breaks {
		return nodepath.EtcdValueBytesMax
	}
	return MaxDataBytes
}

func (txn *Txn) pathBytesMax() int {
	if txn.LongPaths {
		return MaxLongPathBytes
	}
	return MaxPathBytes
}

// ValidatePath is like the function [ValidatePath], with the path limit of txn.
func (txn *Txn) ValidatePath(path string) *Error { return validate(path, false, txn.pathBytesMax()) }

// Validate is like [Op.Validate], with the path limit of txn.
func (txn *Txn) Validate(op *Op) *Error {
	return op.validate(true, nodepath.EtcdValueBytesMax, txn.pathBytesMax())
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
	OpCheck  OpKind = 4 // checks the guard: that the node exists and matches it, or that there is no node

	OpDeleteTree OpKind = 7  // deletes a node and everything below it
	OpCopyTree   OpKind = 8  // copies a node and everything below it to a free path
	OpMoveTree   OpKind = 9  // moves a node and everything below it to a free path
	OpRead       OpKind = 12 // returns the data and stat of a node at this point of the transaction; the node may be absent
	OpSetACL     OpKind = 13 // replaces the access control list of a node
	OpIncr       OpKind = 15 // adds to the number in a node, which are its data in decimal digits; no data are 0
	OpDraw       OpKind = 21 // takes tokens from the token bucket in a node, without conflicting with other draws
	OpReserve    OpKind = 22 // refills the token bucket in a node, and reserves tokens
)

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
	// CreateIfAbsent makes the create succeed, without effect, if the node exists; see
	// Result.Existed. It cannot be combined with a sequential mode.
	CreateIfAbsent
)

// Op is one operation of a transaction. Fields that its kind does not use are
// ignored.
type Op struct {
	Kind  OpKind
	Path  string      // of the node; for a sequential create, without the digits
	Data  []byte      // OpCreate, OpSet, OpDraw, OpReserve; empty and nil are the same
	Null  bool        // OpCreate, OpSet: there are no data, not even empty ones; Data is ignored. See [Node.Null]
	Mode  Mode        // OpCreate, and OpIncr with CreateIfAbsent
	TTLMS int64       // as Mode: 1 to MaxTTLMS for the TTL modes, else 0
	Flags CreateFlags // OpCreate; OpIncr, which creates the node only with CreateIfAbsent, and if nothing is expected of it
	Guard Guard       // all but OpCreate and OpRead; for OpCopyTree and OpMoveTree of the original; for OpSetACL of the list
	To    string      // OpCopyTree, OpMoveTree: the path of the copy
	ACL   access.List // OpSetACL; as Mode, also for the parents that are made. Nil: the node has no list
	Delta int64       // OpIncr: what is added. OpDraw: the number of tokens

	// Lease, unless nil, makes an OpCreate or OpSet bind the node to that lease, or to none for 0.
	// See [Node.Lease]. The native protocol does not carry it.
	Lease *int64

	// Counters, unless nil, are the least that the node has after an OpCreate or OpSet.
	Counters *Counters
}

// Result is the outcome of one operation of a transaction that was applied.
type Result struct {
	Path string // of the node; for a create with its digits, for a copy or move that of the copy
	Stat Stat   // after this operation and before the next; zero for OpDelete, OpDeleteTree and OpCheck (T-4)
	Kind OpKind

	Existed bool   // OpIncr, and OpCreate with CreateIfAbsent: the node existed before. OpRead: it exists
	Data    []byte // OpRead, OpDraw, OpReserve; shared, must not be modified
	Count   int64  // OpDeleteTree, OpCopyTree, OpMoveTree: number of nodes deleted or created. OpIncr: the sum. OpReserve: the request's count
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
// [Txn].SharesParents.
type Change struct {
	Type ChangeType
	Path string

	Old, New             *Node // the node before and after; nil if there was none
	OldParent, NewParent *Node // Created, Deleted: the parent before and after; nil for DataChanged
}

// String returns the type and the path.
func (c Change) String() string { return c.Type.String() + " " + c.Path }
