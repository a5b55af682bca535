package jute

import "strconv"

// Code is an operation's status: 0 for success, or the reason it failed. It implements error, so
// errors.Is(err, CodeNoNode) works.
type Code int32

// ZooKeeper error codes. Old clients crash on unknown codes; CodeNotReadOnly is the newest one that
// all clients recognize.
const (
	CodeOK                           Code = 0
	CodeSystemError                  Code = -1
	CodeRuntimeInconsistency         Code = -2
	CodeDataInconsistency            Code = -3
	CodeConnectionLoss               Code = -4
	CodeMarshallingError             Code = -5
	CodeUnimplemented                Code = -6
	CodeOperationTimeout             Code = -7
	CodeBadArguments                 Code = -8
	CodeUnknownSession               Code = -12
	CodeNewConfigNoQuorum            Code = -13
	CodeReconfigInProgress           Code = -14
	CodeAPIError                     Code = -100
	CodeNoNode                       Code = -101
	CodeNoAuth                       Code = -102
	CodeBadVersion                   Code = -103
	CodeNoChildrenForEphemerals      Code = -108
	CodeNodeExists                   Code = -110
	CodeNotEmpty                     Code = -111
	CodeSessionExpired               Code = -112
	CodeInvalidCallback              Code = -113
	CodeInvalidACL                   Code = -114
	CodeAuthFailed                   Code = -115
	CodeSessionMoved                 Code = -118
	CodeNotReadOnly                  Code = -119
	CodeEphemeralOnLocalSession      Code = -120
	CodeNoWatcher                    Code = -121
	CodeRequestTimeout               Code = -122
	CodeReconfigDisabled             Code = -123
	CodeSessionClosedRequireSASLAuth Code = -124
	CodeQuotaExceeded                Code = -125
	CodeThrottled                    Code = -127
)

var codeNames = map[Code]string{
	CodeOK: "OK", CodeSystemError: "SystemError", CodeRuntimeInconsistency: "RuntimeInconsistency", CodeDataInconsistency: "DataInconsistency",
	CodeConnectionLoss: "ConnectionLoss", CodeMarshallingError: "MarshallingError", CodeUnimplemented: "Unimplemented",
	CodeOperationTimeout: "OperationTimeout", CodeBadArguments: "BadArguments", CodeUnknownSession: "UnknownSession",
	CodeNewConfigNoQuorum: "NewConfigNoQuorum", CodeReconfigInProgress: "ReconfigInProgress", CodeAPIError: "APIError", CodeNoNode: "NoNode",
	CodeNoAuth: "NoAuth", CodeBadVersion: "BadVersion", CodeNoChildrenForEphemerals: "NoChildrenForEphemerals", CodeNodeExists: "NodeExists",
	CodeNotEmpty: "NotEmpty", CodeSessionExpired: "SessionExpired", CodeInvalidCallback: "InvalidCallback", CodeInvalidACL: "InvalidACL",
	CodeAuthFailed: "AuthFailed", CodeSessionMoved: "SessionMoved", CodeNotReadOnly: "NotReadOnly",
	CodeEphemeralOnLocalSession: "EphemeralOnLocalSession", CodeNoWatcher: "NoWatcher", CodeRequestTimeout: "RequestTimeout",
	CodeReconfigDisabled: "ReconfigDisabled", CodeSessionClosedRequireSASLAuth: "SessionClosedRequireSASLAuth",
	CodeQuotaExceeded: "QuotaExceeded", CodeThrottled: "Throttled",
}

// Error returns the code's name, such as "NoNode", or its number if it is unknown.
func (c Code) Error() string {
	if name, ok := codeNames[c]; ok {
		return name
	}
	return "code " + strconv.Itoa(int(c))
}
