package znode

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// Code is the reason why an operation failed. The numbers are part of the protocol
// and of recorded replies, so they never change. Those at or below -200 are our
// own, the others are ZooKeeper's. A Code is an error: errors.Is(err, CodeNoNode) works with
// every error of this package.
type Code int32

const (
	CodeOK                      Code = 0
	CodeRuntimeInconsistency    Code = -2   // an operation after the one that failed; a damaged snapshot
	CodeUnimplemented           Code = -6   // an operation or a flag that this version does not know
	CodeBadArguments            Code = -8   // an invalid path, mode, TTL, flag or guard; a copy of an ephemeral node
	CodeNoNode                  Code = -101 // the node, or the parent of a create, is absent
	CodeNoAuth                  Code = -102 // the client lacks a permission
	CodeBadVersion              Code = -103 // the operation expects another version
	CodeNoChildrenForEphemerals Code = -108 // the parent of a create is ephemeral
	CodeNodeExists              Code = -110 // the node to create, or checked to be absent, is there already
	CodeNotEmpty                Code = -111 // the node to delete has children
	CodeInvalidACL              Code = -114 // an invalid access control list
	CodeQuotaExceeded           Code = -125 // a hard limit of a quota
	CodeThrottled               Code = -127 // see Txn.ResultBytesMax
	CodeTooLarge                Code = -200 // a path or data over the limit, or all that a transaction copies or reads
	CodeTooMany                 Code = -201 // too many operations, nodes of a tree at once, or ephemerals of one owner
	CodeMismatch                Code = -214 // the operation expects another czxid or mzxid, or other data
	CodeNotNumber               Code = -218 // the data of the node to increment are no whole number
	CodeNoSpace                 Code = -208 // see Txn.Full and Txn.Capacity
	CodeOverflow                Code = -219 // a sum that does not fit in 64 bits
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

// Error is the reason why a transaction or a snapshot was refused. Replies are part
// of the replicated state, so every field, Detail included, depends only on the state
// and the transaction, and the texts change only with a new feature level.
//
// Functions of this package return *Error, not error: compare it with nil before you
// convert it to the interface.
type Error struct {
	Code   Code
	Path   string // of the node or parent that caused it; a long invalid path is cut
	Index  int    // which operation of the transaction, from 0
	Actual int64  // CodeBadVersion: the version that the node has
	Detail string // for people: which rule or limit, and what to do
}

// Error returns "no node: /a/b (what to do)", after "op 3: " if the operation is
// not the first of its transaction. Unprintable paths are quoted.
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
