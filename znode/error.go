package znode

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// Code is the reason why an operation failed. The values are part of the protocol and of recorded
// replies, so they never change. Those at or below -200 are specific to coxswain, and the rest
// match ZooKeeper's. Code implements error, and errors.Is(err, CodeNoNode) works with every error
// from this package.
type Code int32

const (
	CodeOK                   Code = 0
	CodeRuntimeInconsistency Code = -2 // an earlier operation failed; corrupt snapshot
	CodeUnimplemented        Code = -6 // unknown operation or flag
	// CodeBadArguments reports an invalid path, mode, TTL, flag or guard, or an attempt to copy an
	// ephemeral node.
	CodeBadArguments            Code = -8
	CodeNoNode                  Code = -101 // the node, or the parent of a create, is absent
	CodeNoAuth                  Code = -102 // the client lacks a permission
	CodeBadVersion              Code = -103 // the version does not match the guard
	CodeNoChildrenForEphemerals Code = -108 // the parent of a create is ephemeral
	CodeNodeExists              Code = -110 // the node exists but is required to be absent
	CodeNotEmpty                Code = -111 // the node to delete has children
	CodeInvalidACL              Code = -114 // an invalid access control list
	CodeQuotaExceeded           Code = -125 // a quota's hard limit would be exceeded
	CodeThrottled               Code = -127 // see Txn.ResultBytesMax
	CodeTooLarge                Code = -200 // oversized path, data, or total copied or read
	// CodeTooMany reports too many operations or subtree nodes in one transaction, or too many
	// ephemeral nodes for one owner.
	CodeTooMany   Code = -201
	CodeMismatch  Code = -214 // the czxid, mzxid or data does not match the guard
	CodeNotNumber Code = -218 // the node to increment does not hold an integer
	CodeNoSpace   Code = -208 // see Txn.Full and Txn.Capacity
	CodeOverflow  Code = -219 // a sum that does not fit in 64 bits
)

// Error returns the meaning of the code in a few words.
func (c Code) Error() string {
	switch c {
	case CodeOK:
		return "ok"
	case CodeRuntimeInconsistency:
		return "inconsistency"
	case CodeUnimplemented:
		return "unimplemented"
	case CodeBadArguments:
		return "bad arguments"
	case CodeNoNode:
		return "no node"
	case CodeNoAuth:
		return "no permission"
	case CodeBadVersion:
		return "bad version"
	case CodeNoChildrenForEphemerals:
		return "ephemeral nodes cannot have children"
	case CodeNodeExists:
		return "node exists"
	case CodeNotEmpty:
		return "not empty"
	case CodeInvalidACL:
		return "invalid acl"
	case CodeQuotaExceeded:
		return "quota exceeded"
	case CodeThrottled:
		return "throttled"
	case CodeTooLarge:
		return "too large"
	case CodeTooMany:
		return "too many"
	case CodeMismatch:
		return "mismatch"
	case CodeNotNumber:
		return "not a number"
	case CodeNoSpace:
		return "no space"
	case CodeOverflow:
		return "overflow"
	}
	return "code " + strconv.Itoa(int(c))
}

// Reason distinguishes failures that share a [Code], so that no program has to match on a message.
// The values are part of the protocol and of recorded replies, so they never change.
type Reason uint8

const (
	ReasonNone        Reason = iota // the code says everything
	ReasonReadOnly                  // the subtree is a standby, or has moved to another cluster
	ReasonDataDiffers               // CodeMismatch: the data, rather than a zxid, is not as expected
	ReasonNoUser                    // the user that the request names does not exist
	ReasonLockMix                   // a ZooKeeper library would ignore a lock's native contender or lock-delay
)

// Error describes why a transaction or snapshot was rejected. Replies are part of the replicated
// state, so every field, including Detail, depends only on the state and the transaction, and
// messages change only with a new feature level.
//
// Functions of this package return *Error, not error: compare it with nil before you
// convert it to the interface.
type Error struct {
	Code   Code
	Reason Reason
	Path   string // the offending node or parent; a long invalid path is truncated
	Index  int    // zero-based index of the failed operation
	Actual int64  // CodeBadVersion: the node's current version
	Detail string // human-readable: the violated rule or limit, and what to do
}

// Error returns a message such as "no node: /a/b (detail)", with a prefix such as "op 3: " unless
// the first operation failed. Unprintable paths are quoted.
func (e *Error) Error() string {
	var b strings.Builder
	if e.Index > 0 {
		b.WriteString("op " + strconv.Itoa(e.Index) + ": ")
	}
	b.WriteString(e.Code.Error())
	b.WriteString(": " + cmp.Or(nodepath.Printable(e.Path), `""`))
	if e.Detail != "" {
		b.WriteString(" (" + e.Detail + ")")
	}
	return b.String()
}

// Is reports whether target is e's code.
func (e *Error) Is(target error) bool {
	c, ok := target.(Code)
	return ok && c == e.Code
}
