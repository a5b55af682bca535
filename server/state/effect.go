package state

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/etcd/kv"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// EffectKind is the kind of an [Effect].
type EffectKind uint8

// The kinds of effects, with the fields of [Effect] that each one fills.
const (
	// Changed: the tree changed. Zxid, Changes. It precedes the same command's Replied or Ended, so
	// that no client sees new data before its event.
	Changed EffectKind = iota + 1
	// Replied: a write completed. Session, Reply, Replayed; or,
	// for [Batch.WriteBrief], Session, Zxid, Code,
	// and Results or Failed.
	Replied
	// Opened: an Open succeeded or failed. Session, Server, Boot, Attempt, TimeoutMS, Zxid, Code.
	Opened
	// Attached: an Attach succeeded or failed. Session, Server, Boot, Attempt, Previous, TimeoutMS,
	// Last, Zxid, Code, Replaced.
	Attached
	// Ended: a session ended and its ephemeral nodes were deleted. Session, Zxid, Code and Detail
	// (the reason; OK and empty if its client closed it). Session need not be the writer; see
	// wire.KillSession.
	Ended
	// Renewed: a server's lease was renewed. Server, Boot, Number.
	Renewed
	// LeaseEnded: a server's lease expired on the cluster clock, and its sessions were detached.
	// Server.
	LeaseEnded
	// Ticked: the cluster clock has advanced.
	Ticked
	// Diverged: this replica's digest differs from the proposer's digest of the same state. Detail.
	Diverged
	// Raised: the feature level was raised; see [State.Level].
	Raised
	// QuotaExceeded: a soft quota was exceeded. Detail.
	QuotaExceeded
	// Imported: nodes were created with another service's zxids. This is a break in history; see
	// breaks.go. Zxid (the first position in the new history), Detail (the root of the subtree).
	Imported
	// Unsupported: this release does not support the cluster's feature level, and the server must
	// stop. Detail.
	Unsupported
	// Refounded: a restored cluster skipped the zxids that its predecessors may have used. It is a
	// break like Imported.
	Refounded
	// Migrated: a [Batch.Migrate] was applied. Number (its ID), Detail (its error, or empty).
	Migrated
	// Watched: a [Batch.Watching] was applied. Detail (the path).
	Watched
	// RepliedEtcd: a [Batch.Etcd] completed. Session (its client), Zxid, Code, Detail (the client's
	// namespace), Number (of the operations that it attempted), and Etcd or Failed.
	RepliedEtcd
	// Demoted: a subtree became a standby. It is a break like Imported.
	Demoted
	// Promoted: a standby became writable. It is a break like Imported, but also concerns live watches.
	Promoted
	// Evicted: a session's server must close its connection, so that it expires. Session, Detail.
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
	Previous  session.Attempt  // the attachment that Attempt replaces
	Replaced  *access.Identity // identity of the previous attachment, or nil; immutable
	TimeoutMS int64
	Last      session.Seq
	Number    uint64
	Reply     []byte
	Results   []znode.Result // one per operation: the path, and the stat right after it
	Failed    *znode.Error   // the error and its operation; non-nil if Code is not OK
	Detail    string
	Etcd      *kv.Result // may be retained
}

// Rejection returns the code and detail of a [Replied] effect, whether or not its reply is encoded.
// The code is OK if the write succeeded.
func (e *Effect) Rejection() (wire.Code, string) {
	if e.Failed != nil {
		return e.Code, e.Failed.Detail
	}
	if e.Reply == nil || wire.OutcomeCode(e.Reply) == wire.CodeOK {
		return wire.CodeOK, ""
	}
	d := wire.NewDecoder(e.Reply)
	code, _ := wire.Code(d.Int()), d.Uint()
	failure, _ := wire.DecodeFailure(d.Rest())
	return code, failure.Detail
}
