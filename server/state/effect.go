package state

import (
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// EffectKind is the kind of an [Effect].
type EffectKind uint8

// The kinds of effects, with the fields of [Effect] that each one fills.
const (
	// Changed: the tree has changed. Zxid, Changes. It comes before the Replied or Ended of the same command, so that no client sees
	// new data before the event about it.
	Changed EffectKind = iota + 1
	// Replied: a write was answered. Session, Reply; or, for a brief one ([Batch.WriteBrief]), Session, Zxid, Code, and Results or Failed.
	Replied
	// Opened: a session was opened, or refused. Session, Server, Boot, Attempt, TimeoutMS, Zxid, Code.
	Opened
	// Attached: a session was attached, or refused. Session, Server, Boot, Attempt, Previous, TimeoutMS, Last, Zxid, Code.
	Attached
	// Ended: a session has ended, and its ephemeral nodes were deleted. Session, Zxid, Code (Expired, or OK if its client closed it),
	// Detail (the reason; empty if its client closed it). It may be another session than the one that wrote: see wire.KillSession.
	Ended
	// Renewed: a server's lease was renewed. Server, Boot, Number.
	Renewed
	// LeaseEnded: a server's lease has ended on the cluster clock, and its sessions were detached. Server.
	LeaseEnded
	// Ticked: the cluster clock has advanced.
	Ticked
	// Diverged: this replica's digest differs from the proposer's digest of the same state. Detail.
	Diverged
	// Raised: the feature level has risen, see [State.Level].
	Raised
	// QuotaExceeded: a soft limit of a quota was crossed. Detail.
	QuotaExceeded
	// Imported: nodes were created with zxids of another service, so what the server remembers of changes cannot show the tree of before. Zxid.
	Imported
	// Unsupported: the cluster has a feature level that this release does not know. The server must not go on. Detail.
	Unsupported
	// Refounded: a restored cluster skipped the zxids that its predecessors may have used. Zxid.
	Refounded
	// Migrated: a [Batch.Migrate] was applied. Number (its ID), Detail (why it was refused, or empty).
	Migrated
)

// Effect is one consequence of a command. Changes and Results are valid until the next [State.Step]; Reply is immutable and may be kept.
type Effect struct {
	Kind      EffectKind
	Code      wire.Code
	Zxid      znode.Zxid
	Changes   []znode.Change
	Session   session.ID
	Server    session.Server
	Boot      session.Boot
	Attempt   session.Attempt
	Previous  session.Attempt // the attachment that Attempt replaces
	TimeoutMS int64
	Last      session.Seq
	Number    uint64
	Reply     []byte
	Results   []znode.Result // of each operation: the path, and the stat right after it
	Failed    *znode.Error   // what was wrong, and in which operation; not nil if Code is not OK
	Detail    string
}
