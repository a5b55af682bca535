package consensus

import "errors"

// Reason classifies a [Refusal]. Use errors.Is to test for it.
type Reason uint8

// Reasons to refuse to start. They protect the cluster from a replica that is misconfigured, or has
// forgotten its votes or acknowledgements.
const (
	ReasonConfig      Reason = iota + 1 // the configuration is invalid
	ReasonNotWritable                   // the data directory is not writable
	ReasonLocked                        // another process is using the data directory
	ReasonVersion                       // unsupported data directory format
	ReasonCluster                       // the directory or a peer is from another cluster
	ReasonReplica                       // the directory or a peer has an unexpected ID
	ReasonHostname                      // the host name is unusable as a directory name
	ReasonRaftAddr                      // peers expect a different Raft address
	ReasonPort                          // the raft port cannot be opened
	ReasonInsecure                      // the Raft port would be exposed without TLS
	ReasonTLS                           // the TLS files cannot be used
	ReasonIdentity                      // the identity files are missing or damaged
	ReasonLog                           // the log is missing or cannot be read
	ReasonSnapshot                      // a snapshot is damaged
	ReasonAmnesia                       // this replica has run before and has lost its data
	ReasonInterrupted                   // Config.Interrupt was closed during Open
	ReasonRemoved                       // this replica or the target was removed
	ReasonNotMember                     // this replica is not a member of the running cluster
)

// Reasons not to change the membership.
const (
	ReasonMember        Reason = iota + 1 + ReasonNotMember // the ID is or was in use
	ReasonUnknownMember                                     // unknown or non-voting member
	ReasonLastMember                                        // no voter would remain
	ReasonSelf                                              // a server cannot remove itself
	ReasonAddress                                           // the address is invalid or in use
	ReasonUnreachable                                       // no joining server at the address
	ReasonQuorum                                            // no quorum would remain
)

// ReasonMembers means that servers were started with different initial member lists. It is declared
// separately because the values above are part of the API.
const ReasonMembers = ReasonQuorum + 1

// Reasons why a server cannot move to another address.
const (
	ReasonRunning Reason = iota + 1 + ReasonMembers // still running at its old address
	ReasonRelease                                   // a running peer's release is too old
)

// Reasons about restored clusters.
const (
	ReasonInUse    = ReasonRelease + 1 + iota // the target directory already contains data
	ReasonRestored                            // an initial member was not restored from this backup
)

// ReasonLevel means that a server does not support the cluster's current or requested feature
// level.
const ReasonLevel = ReasonRestored + 1

// ReasonBehind means that an observer cannot be promoted because it has not caught up.
const ReasonBehind = ReasonLevel + 1

var reasonNames = [...]string{
	ReasonConfig: "configuration", ReasonNotWritable: "data directory not writable", ReasonLocked: "data directory in use",
	ReasonVersion: "other format version", ReasonCluster: "other cluster", ReasonReplica: "other replica",
	ReasonHostname: "no hostname", ReasonRaftAddr: "raft address changed", ReasonPort: "raft port",
	ReasonInsecure: "insecure raft address", ReasonTLS: "TLS files", ReasonIdentity: "identity lost",
	ReasonLog: "log unreadable", ReasonSnapshot: "snapshot damaged", ReasonAmnesia: "data lost", ReasonInterrupted: "interrupted",
	ReasonRemoved: "removed from the cluster", ReasonNotMember: "not a member of the running cluster",
	ReasonMembers: "different lists of members", ReasonRunning: "still running at the old address", ReasonRelease: "other server too old",
	ReasonInUse: "data directory has data", ReasonRestored: "not the same backup",
	ReasonLevel: "unknown feature level", ReasonBehind: "not caught up",
	ReasonMember: "already a member", ReasonUnknownMember: "no such member", ReasonLastMember: "last member", ReasonSelf: "cannot remove itself",
	ReasonAddress: "address illegal or taken", ReasonUnreachable: "new server unreachable", ReasonQuorum: "no quorum would be left",
}

// Error returns a short description.
func (r Reason) Error() string {
	if int(r) < len(reasonNames) && reasonNames[r] != "" {
		return reasonNames[r]
	}
	return "unknown reason"
}

// Refusal reports why [Open], a later recovery or a membership change failed, or that the server
// was removed.
type Refusal struct {
	// Reason is the machine-readable cause.
	Reason Reason
	// Detail describes the failure, the affected file or address, and the remedy.
	Detail string
	// Err is the underlying error, if any.
	Err error
}

// Error says what happened and what to do.
func (e *Refusal) Error() string {
	if e.Err != nil {
		return e.Detail + ": " + e.Err.Error()
	}
	return e.Detail
}

// Is reports whether the target is the refusal's Reason.
func (e *Refusal) Is(target error) bool {
	r, ok := target.(Reason)
	return ok && r == e.Reason
}

// Unwrap returns the cause.
func (e *Refusal) Unwrap() error { return e.Err }

// Errors of a running [Log].
var (
	// ErrClosed is returned by pending calls when the log closes.
	ErrClosed = errors.New("the log is closed")
	// ErrCommandTooLarge is returned for a command that is empty or exceeds [CommandBytesMax].
	ErrCommandTooLarge = errors.New("command is empty or larger than the limit of one log entry")
)
