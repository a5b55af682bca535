package kv

import (
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// These values are part of feature level 10.
const (
	// FirstRevision is the revision of an empty cluster. It cannot be 0, because clients use 0 to
	// mean the current revision.
	FirstRevision = 1

	// OpsMax is etcd's default limit on a transaction's conditions and on each of its branches.
	// Nested transactions share it.
	OpsMax = 128

	// TTLMin and TTLMax bound a lease's TTL, in seconds. etcd's default minimum is the same.
	TTLMin, TTLMax = 2, znode.MaxTTLMS / 1000

	// writeScanMax and readScanMax limit how many keys and past changes one write or read may
	// visit. A request holds the state lock during its scan, which delays applying the log.
	writeScanMax, readScanMax = 2 * znode.MaxTreeNodes, 1_000_000
)

// OpsCeiling is the highest limit that can replace [OpsMax]. It is part of feature level 11.
const OpsCeiling = 20_000

// The errors that are specific to etcd.
const (
	CodeKeyNotFound    = znode.CodeNoNode
	CodeLeaseNotFound  = znode.Code(wire.CodeNoSession)
	CodeLeaseExists    = znode.CodeNodeExists
	CodeCompacted      = znode.Code(wire.CodeCompacted)
	CodeFutureRevision = znode.Code(wire.CodeNotReached)
)

// Kind is the kind of an [Op]. The values are part of the log format.
type Kind uint8

// The kinds. Each comment lists the fields of [Op] that the kind uses and, after a semicolon, the
// fields of [Result] that it sets.
const (
	Range   Kind = 1 // Span, Revision, Query; Nodes, Count, More
	Put     Kind = 2 // Key, Value, Lease, KeepValue, KeepLease; Nodes has the previous version
	Delete  Kind = 3 // Span; Nodes, Count
	Txn     Kind = 4 // If, Then, Else; Succeeded, Results
	Compact Kind = 5 // Revision
	Grant   Kind = 6 // Lease, TTL; TTL
	Revoke  Kind = 7 // Lease
	Renew   Kind = 8 // Lease; TTL, which is 0 if there is no such lease

	Inspect Kind = 9  // Lease, Query.CountOnly; TTL as for Renew, Remaining, and its keys in Nodes
	Leases  Kind = 10 // Nodes has the leases
)

// Unbounded as a [Span].End selects all keys from Key onward.
const Unbounded = "\x00"

// Span is one key if End is empty, and otherwise the keys from Key up to but excluding End.
type Span struct{ Key, End string }

// Field is a property of a key. The values are part of the log format.
type Field uint8

// The fields.
const (
	FieldKey Field = iota
	FieldVersion
	FieldCreate
	FieldMod
	FieldValue
	FieldLease
)

// Compare is a condition on all keys of a span. An empty span counts as one key whose numbers are 0,
// and fails every comparison of values.
type Compare struct {
	Span
	Field                Field
	Less, Equal, Greater bool // which results of the comparison satisfy the condition
	Number               int64
	Value                []byte
}

// Query selects and orders the keys of a range. Zero numbers mean no limit.
type Query struct {
	Limit                                int64
	MinCreate, MaxCreate, MinMod, MaxMod int64
	Sort                                 Field
	Descend, CountOnly                   bool
}

// Op is a request, or an operation of a transaction.
type Op struct {
	Kind Kind
	Span
	Value                []byte
	Lease                int64
	KeepValue, KeepLease bool
	Revision             int64 // 0 means the current revision
	TTL                  int64 // seconds
	Query                Query
	If                   []Compare
	Then, Else           []Op

	// Brief is set if the response omits the values of a range, or the previous keys of a write. It
	// only affects [Result.Finish], and is not written to the log.
	Brief bool
}

// Each calls visit with op, or for a transaction with the operations in all its branches.
func (op *Op) Each(visit func(*Op)) {
	if op.Kind != Txn {
		visit(op)
	}
	for _, branch := range [...][]Op{op.Then, op.Else} {
		for i := range branch {
			branch[i].Each(visit)
		}
	}
}

// Writes reports whether op must go through the log.
func (op *Op) Writes() (writes bool) {
	op.Each(func(op *Op) { writes = writes || op.Kind != Range && op.Kind < Inspect })
	return writes
}

// Renews reports whether op is a batch of lease renewals.
func (op *Op) Renews() bool { return len(op.Then) > 0 && op.Then[0].Kind == Renew }

// Fenced reports whether op is conditional on an existing key having a given creation revision.
// That is how an etcd client makes a write depend on still holding a lock.
func (op *Op) Fenced() bool {
	for _, c := range op.If {
		if c.Field == FieldCreate && c.Equal && c.Number > 0 {
			return true
		}
	}
	return false
}
