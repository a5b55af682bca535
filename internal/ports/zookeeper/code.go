package zookeeper

import (
	"encoding/binary"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/wire"
)

// Codes for [Client.Refused] that only the ZooKeeper protocol has.
const (
	CodeLoginRequired = wire.Code(jute.CodeSessionClosedRequireSASLAuth)
	CodeReadOnly      = wire.Code(jute.CodeNotReadOnly)
)

// projectCode maps a native error code to a ZooKeeper code. If ends is true, no code fits and the
// connection must be closed without a response. The client then connects to another server, where
// it learns if its session has expired.
func projectCode(code wire.Code) (_ jute.Code, ends bool) {
	switch code {
	case wire.CodeOK, wire.CodeRuntimeInconsistency, wire.CodeUnimplemented, wire.CodeBadArguments, wire.CodeNoNode,
		wire.CodeNoAuth, wire.CodeBadVersion, wire.CodeNoChildrenForEphemerals, wire.CodeNodeExists, wire.CodeNotEmpty, wire.CodeInvalidACL,
		wire.CodeAuthFailed, wire.CodeNoWatcher:
		return jute.Code(code), false
	case wire.CodeTooLarge: // use a code that clients do not retry, since a retry cannot succeed
		return jute.CodeBadArguments, false
	case wire.CodeNoSpace, wire.CodeThrottled, wire.CodeNotReached:
		// These failures are temporary. Report a timeout, because that makes Curator retry.
		return jute.CodeOperationTimeout, false
	case wire.CodeQuotaExceeded, wire.CodeTooMany, wire.CodeMismatch, wire.CodeCompacted, wire.CodeNoSession, wire.CodeNotNumber, wire.CodeOverflow,
		wire.CodeKeyReused, wire.CodeAlreadyApplied:
		return jute.CodeSystemError, false
	}
	return 0, true
}

// FailureIn returns the error code in a response frame that consists only of a header, as error
// responses do. It returns OK for all other frames.
func FailureIn(frame []byte) wire.Code {
	const header = 4 + 4 + 8 + 4 // length, xid, zxid, code
	if len(frame) != header {
		return wire.CodeOK
	}
	return wire.Code(int32(binary.BigEndian.Uint32(frame[header-4:])))
}
