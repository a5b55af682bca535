package state

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// EffectKind is the kind of an [Effect].
type EffectKind uint8

// The kinds of effects, with the fields of [Effect] that each one fills.
const (
	// Changed reports that the tree changed. It precedes the same command's Replied or Ended, so
	// that no client sees new data before its event. Fields: Zxid, Changes.
	Changed EffectKind = iota + 1
	// Replied reports that a write completed. Fields: Session, Reply, Replayed. For
	// [Batch.WriteBrief] they are instead Session, Zxid, Code, and either Results or Failed.
	Replied
	// Opened reports that an Open succeeded or failed. Fields: Session, Server, Boot, Attempt,
	// TimeoutMS, Zxid, Code.
	Opened
	// Attached reports that an Attach succeeded or failed. Fields: Session, Server, Boot, Attempt,
	// Previous, TimeoutMS, Last, Zxid, Code, Replaced.
	Attached
	// Ended reports that a session ended and its ephemeral nodes were deleted. Fields: Session,
	// Zxid, and the reason in Code and Detail, which are OK and empty if its client closed it. One
	// session can end another with wire.KillSession, so Session is not always the one that sent the
	// command.
	Ended
	// Renewed reports that a server's lease was renewed. Fields: Server, Boot, Number.
	Renewed
	// LeaseEnded reports that a server's lease expired on the cluster clock, and that its sessions
	// were detached. Field: Server.
	LeaseEnded
	// Ticked reports that the cluster clock has advanced.
	Ticked
	// Diverged reports that this replica's digest differs from the proposer's digest of the same
	// state. Field: Detail.
	Diverged
	// Raised reports that the feature level was raised; see [State.Level].
	Raised
	// QuotaExceeded reports that a soft quota was exceeded. Field: Detail.
	QuotaExceeded
	// Imported reports that nodes were created with another service's zxids. This is a break in
	// history; see breaks.go. Fields: Zxid (the first position in the new history), Detail (the
	// root of the subtree).
	Imported
	// Unsupported reports that this release does not support the cluster's feature level, so the
	// server must stop. Field: Detail.
	Unsupported
	// Refounded reports that a cluster restored from a backup has skipped the zxids that the
	// original cluster, or an earlier restore, may have used. Like Imported, it is a break in
	// history, and it has the same fields.
	Refounded
	// Migrated reports that a [Batch.Migrate] was applied. Fields: Number (the command's ID),
	// Detail (its error, or empty).
	Migrated
	// Watched reports that a [Batch.Watching] was applied. Field: Detail (the path).
	Watched
	// RepliedEtcd reports that a [Batch.Etcd] completed. Fields: Session (its client), Zxid, Code,
	// Detail (the client's namespace), Number (how many operations it attempted), and either Etcd
	// or Failed.
	RepliedEtcd
	// Demoted reports that a subtree became a standby, a read-only copy of another cluster's. Like
	// Imported, it is a break in history, and it has the same fields.
	Demoted
	// Promoted reports that a standby became writable. It is a break in history like Imported, with
	// the same fields, but it also affects the watches that are currently set.
	Promoted
	// Evicted tells a session's server to close its connection, so that the session expires.
	// Fields: Session, Detail.
	Evicted
)

// Effect is one consequence of a command. Changes and Results are valid until the next
// [State.Step]. Reply is immutable and may be retained.
type Effect struct {
	Kind      EffectKind
	Replayed  bool // Reply was recorded for an earlier write with the same number or key
	Code      wire.Code
	Zxid      znode.Zxid
	Changes   []znode.Change
	Session   session.ID
	Server    session.Server
	Boot      session.Boot
	Attempt   session.Attempt
	Previous  session.Attempt  // the attach attempt that Attempt replaces
	Replaced  *access.Identity // identity of the previous attachment, or nil; immutable
	TimeoutMS int64
	Last      session.Seq
	Number    uint64
	Reply     []byte
	Results   []znode.Result // one per operation: the path, and the stat right after it
	Failed    *znode.Error   // the error and the index of the failed operation; non-nil if Code is not OK
	Detail    string
	Etcd      *kv.Result // result of an etcd write; remains valid after the next Step
}

// Rejection returns the code and failure of a [Replied] effect, whether or not its reply is
// encoded. The code is OK if the write succeeded.
func (e *Effect) Rejection() (wire.Code, wire.Failure) {
	if f := e.Failed; f != nil {
		return e.Code, wire.Failure{Path: f.Path, Index: f.Index, Actual: f.Actual, Detail: f.Detail, Reason: f.Reason}
	}
	if e.Reply == nil || wire.OutcomeCode(e.Reply) == wire.CodeOK {
		return wire.CodeOK, wire.Failure{}
	}
	d := wire.NewDecoder(e.Reply)
	code, _ := wire.Code(d.Int()), d.Uint()
	failure, _ := wire.DecodeFailure(d.Rest())
	return code, failure
}
