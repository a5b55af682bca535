package wire

import "strconv"

// Code is a request's status: 0 for success, or the reason it failed. The values never change.
// Those at or below -200 are specific to coxswain, and the rest match ZooKeeper's. Code implements
// error, and errors.Is(err, CodeNoNode) matches any error that carries that code.
type Code int32

// Protocol version 1 codes. [Code.Meaning] and the package documentation describe each one.
const (
	CodeOK                      Code = 0
	CodeRuntimeInconsistency    Code = -2
	CodeMarshalling             Code = -5
	CodeUnimplemented           Code = -6
	CodeBadArguments            Code = -8
	CodeNoNode                  Code = -101
	CodeNoAuth                  Code = -102
	CodeBadVersion              Code = -103
	CodeNoChildrenForEphemerals Code = -108
	CodeNodeExists              Code = -110
	CodeNotEmpty                Code = -111
	CodeSessionExpired          Code = -112
	CodeInvalidACL              Code = -114
	CodeAuthFailed              Code = -115
	CodeSessionMoved            Code = -118
	CodeNoWatcher               Code = -121
	CodeQuotaExceeded           Code = -125
	CodeThrottled               Code = -127
	CodeTooLarge                Code = -200
	CodeTooMany                 Code = -201
	CodeGap                     Code = -202
	CodeWindowFull              Code = -203
	CodeNoLease                 Code = -204
	CodeLateAttempt             Code = -205
	CodeForgotten               Code = -206
	CodeNoQuorum                Code = -207
	CodeNoSpace                 Code = -208
	CodeDraining                Code = -209
	CodeZxidAhead               Code = -210
	CodeVersionMismatch         Code = -211
	CodeSlowConsumer            Code = -212
	CodeBusy                    Code = -213
	CodeMismatch                Code = -214
	CodeNotReached              Code = -215
	CodeCompacted               Code = -216
	CodeNoSession               Code = -217
	CodeNotNumber               Code = -218
	CodeOverflow                Code = -219
	CodeKeyReused               Code = -220
	CodeAlreadyApplied          Code = -221
)

// Class tells a client how to handle a code.
type Class uint8

const (
	// Refused means that the request had no effect. A write has consumed its sequence number, and
	// its reply is recorded.
	Refused Class = iota
	// Resend means that the write had no effect and did not consume its sequence number. The client
	// resends it and all later requests on the same connection.
	Resend
	// Elsewhere means that this server cannot currently serve the request or the client. The
	// request had no effect and did not consume a sequence number. The client resends it to another
	// server.
	Elsewhere
	// Final means that the session has ended or that client and server are incompatible. Retrying
	// cannot succeed.
	Final
)

type codeInfo struct {
	code    Code
	class   Class
	name    string // for tables and logs; matches ZooKeeper's name, if any
	text    string // in error messages, before the path
	meaning string // one sentence
}

// codes describes every code, in descending order.
var codes = [...]codeInfo{
	{CodeOK, Refused, "OK", "ok", "the request succeeded"},
	{CodeRuntimeInconsistency, Refused, "RuntimeInconsistency", "inconsistency", "an operation after the one that failed in its multi, or an internal error of the server"},
	{CodeMarshalling, Final, "MarshallingError", "malformed message", "the bytes are not a message of this protocol; the server closes the connection"},
	{CodeUnimplemented, Refused, "Unimplemented", "unimplemented", "this server does not support the kind of request or operation, or this field"},
	{CodeBadArguments, Refused, "BadArguments", "bad arguments", "an invalid path, mode, level, guard or other argument"},
	{CodeNoNode, Refused, "NoNode", "no node", "the node, or the parent of a node to create, is absent"},
	{CodeNoAuth, Refused, "NoAuth", "no permission", "the client lacks a permission on the node"},
	{CodeBadVersion, Refused, "BadVersion", "bad version", "the node's data version is not the expected one"},
	{CodeNoChildrenForEphemerals, Refused, "NoChildrenForEphemerals", "ephemeral nodes cannot have children", "the parent of a node to create is ephemeral"},
	{CodeNodeExists, Refused, "NodeExists", "node exists", "the node to create, or the one that must be absent, exists"},
	{CodeNotEmpty, Refused, "NotEmpty", "not empty", "the node to delete has children"},
	{CodeSessionExpired, Final, "SessionExpired", "session expired", "the session is unknown, closed or expired, or the password is wrong"},
	{CodeInvalidACL, Refused, "InvalidACL", "invalid acl", "an invalid access control list"},
	{CodeAuthFailed, Final, "AuthFailed", "login failed", "the user is unknown, the password, token or certificate is wrong, or the cluster requires a login"},
	{CodeSessionMoved, Elsewhere, "SessionMoved", "session moved", "the session was attached to a newer connection"},
	{CodeNoWatcher, Refused, "NoWatcher", "no watcher", "the connection has no such watch"},
	{CodeQuotaExceeded, Refused, "QuotaExceeded", "quota exceeded", "the write would use more nodes or bytes than a quota allows"},
	{CodeThrottled, Refused, "Throttled", "throttled", "the server has too much work and did not apply the write; retry later"},
	{CodeTooLarge, Refused, "TooLarge", "too large", "data, a path, a request or its reply exceeds its limit"},
	{CodeTooMany, Refused, "TooMany", "too many", "more operations, nodes, paths, watches or ephemerals than the limit"},
	{CodeGap, Resend, "Gap", "gap", "an earlier write has not arrived; retransmit from the number after `actual`"},
	{CodeWindowFull, Resend, "WindowFull", "window full", "the session has too many unacknowledged replies; acknowledge some, then retry"},
	{CodeNoLease, Elsewhere, "NoLease", "no lease", "the server's lease has expired, so it cannot serve sessions"},
	{CodeLateAttempt, Elsewhere, "LateAttempt", "late attempt", "there was a newer attempt to attach this session"},
	{CodeForgotten, Final, "Forgotten", "forgotten", "the reply to this retransmitted write was acknowledged and discarded"},
	{CodeNoQuorum, Elsewhere, "NoQuorum", "no quorum", "the server cannot reach a majority of the cluster; try another server"},
	{CodeNoSpace, Refused, "NoSpace", "no space", "a server has too little disk space or memory; only reads and writes that add no data are accepted"},
	{CodeDraining, Elsewhere, "Draining", "draining", "the server is shutting down; connect to another server"},
	{CodeZxidAhead, Elsewhere, "ZxidAhead", "zxid ahead", "the client has seen a later zxid: the server is behind, belongs to another cluster, or has lost data"},
	{CodeVersionMismatch, Final, "VersionMismatch", "version mismatch", "the server does not support the client's version of the protocol"},
	{CodeSlowConsumer, Elsewhere, "SlowConsumer", "slow consumer", "the client does not read its replies and events; the server closes the connection"},
	{CodeBusy, Elsewhere, "Busy", "busy", "the server has too many connections or too much work; try another server, or later"},
	{CodeMismatch, Refused, "Mismatch", "mismatch", "the node exists, but its czxid, mzxid or data are not the expected ones"},
	{CodeNotReached, Refused, "NotReached", "not reached", "the cluster has not reached the zxid of the read yet"},
	{CodeCompacted, Refused, "Compacted", "compacted", "the server's history does not reach back to the zxid of the list; begin a new list"},
	{CodeNoSession, Refused, "NoSession", "no session", "the session in the request is unknown or forgotten, or its password is wrong"},
	{CodeNotNumber, Refused, "NotNumber", "not a number", "the data of the node to increment are not a whole number in decimal digits"},
	{CodeOverflow, Refused, "Overflow", "overflow", "the sum does not fit in 64 bits; nothing was added"},
	{CodeKeyReused, Refused, "KeyReused", "idempotency key reused", "the idempotency key was already used for a different request"},
	{CodeAlreadyApplied, Refused, "AlreadyApplied", "already applied", "the operation with this idempotency key was applied before, at zxid `actual`"},
}

// info looks c up in codes. It reports false for an unknown code.
func (c Code) info() (codeInfo, bool) {
	for i := range codes {
		if codes[i].code == c {
			return codes[i], true
		}
	}
	return codeInfo{}, false
}

// Error returns a short description, such as "no node".
func (c Code) Error() string {
	if i, ok := c.info(); ok {
		return i.text
	}
	return "code " + strconv.Itoa(int(c))
}

// Name returns the code's name, such as "NoNode", or its number if it is unknown.
func (c Code) Name() string {
	if i, ok := c.info(); ok {
		return i.name
	}
	return strconv.Itoa(int(c))
}

// Meaning describes when the code is used. It returns "" for an unknown code.
func (c Code) Meaning() string {
	i, _ := c.info()
	return i.meaning
}

// Class returns the class of the code. Unknown codes, and CodeOK, are [Refused].
//
// Unstable: not for applications; it may change in any release.
func (c Code) Class() Class {
	i, _ := c.info()
	return i.class
}

// UsesNumber reports whether a reply with code c consumes the write's sequence number. If not, the
// client resends the write with the same number.
//
// Unstable: not for applications; it may change in any release.
func (c Code) UsesNumber() bool {
	switch c.Class() {
	case Resend, Elsewhere:
		return false
	default:
		return c != CodeSessionExpired
	}
}

// Retryable reports whether the same request may succeed later, or on another server.
func (c Code) Retryable() bool {
	switch c.Class() {
	case Resend, Elsewhere:
		return true
	default:
		return c == CodeNoSpace || c == CodeNotReached || c == CodeThrottled
	}
}

// EndsSession reports whether the session has ended.
//
// Unstable: not for applications; it may change in any release.
func (c Code) EndsSession() bool { return c == CodeSessionExpired }

// Codes returns all codes in descending order, starting with 0.
func Codes() []Code {
	all := make([]Code, len(codes))
	for i := range codes {
		all[i] = codes[i].code
	}
	return all
}
