package state

import (
	"errors"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// commandKind identifies a command. The values are part of the log format and never change.
type commandKind uint8

const (
	commandWrite commandKind = iota + 1
	commandOpen
	commandAttach
	commandExpire
	commandBeat
	commandAdvance
	commandReap
	commandRaise
	commandWriteBrief // this and all later kinds require at least feature.ZooKeeper
	commandIdentify
	commandObserve // since feature.Observers
	commandMigrate // since feature.Migration
	commandEtcd    // since feature.Etcd
	commandElected // since feature.Heads

	commandOpenUpload // this and all later kinds require feature.Parts
	commandPart
	commandJoin
	commandCloseUpload

	commandUnknown // the first kind that this release does not know
)

// Header identifies the server that proposed an entry, and when.
type Header struct {
	Server session.Server
	Boot   session.Boot
	Number uint64 // sequence number within this boot; unchanged on retries
	TimeMS int64  // wall clock of the proposer, ms since 1970: for ctime, mtime and rate limiters
	Order  Order
}

// Batch collects the commands of one entry. The zero value is an empty batch. Its methods do not
// retain their arguments.
type Batch struct {
	commands []byte
	count    int
	capacity int64
}

// SetCapacity limits the [State.Footprint] to which this entry's writes may grow the state; 0 means
// no limit. The limit is in the same entry as the writes, so it always applies to them, whereas a
// Beat that reports low memory may arrive after a burst. It has no effect below [feature.Strict].
func (b *Batch) SetCapacity(bytes int64) { b.capacity = bytes }

// Len returns the number of commands, and Bytes their size.
func (b *Batch) Len() int   { return b.count }
func (b *Batch) Bytes() int { return len(b.commands) }

// Reset empties the batch. It keeps up to keepBytes of its memory.
func (b *Batch) Reset(keepBytes int) {
	if cap(b.commands) > keepBytes {
		b.commands = nil
	}
	b.commands, b.count, b.capacity = b.commands[:0], 0, 0
}

// Entry appends the log entry with header h to dst.
func (b *Batch) Entry(dst []byte, h Header) []byte {
	fields := 6
	if h.Order != OrderNone {
		fields = 8
	} else if b.capacity > 0 {
		fields = 7
	}
	dst = wire.AppendArray(dst, fields)
	dst = wire.AppendUint(dst, EntryVersion)
	dst = wire.AppendUint(dst, uint64(h.Server))
	dst = wire.AppendUint(dst, uint64(h.Boot))
	dst = wire.AppendUint(dst, h.Number)
	dst = wire.AppendInt(dst, h.TimeMS)
	dst = wire.AppendUint(dst, uint64(b.count))
	if fields > 6 {
		dst = wire.AppendInt(dst, b.capacity)
	}
	if fields > 7 {
		dst = wire.AppendUint(dst, uint64(h.Order))
	}
	return append(dst, b.commands...)
}

func (b *Batch) begin(kind commandKind, fields int) {
	b.count++
	b.commands = wire.AppendArray(b.commands, fields+1)
	b.commands = wire.AppendUint(b.commands, uint64(kind))
}

// Write adds a session's write. request is the client's frame body. If refusal is not OK, the write
// fails with that code but still consumes its sequence number, so that later writes can be applied.
// Unless a is 0, the write has no effect if the session was reattached after attempt a.
func (b *Batch) Write(id session.ID, a session.Attempt, refusal wire.Code, request []byte) {
	b.WriteHashed(id, a, refusal, request, Fingerprint{})
}

// WriteHashed is like Write, but saves every server from hashing a request that has an idempotency
// key. hash is its [RequestFingerprint], or zero if unknown. Apply trusts it, so it must never come
// from a client. It is ignored below [feature.Fingerprints].
func (b *Batch) WriteHashed(id session.ID, a session.Attempt, refusal wire.Code, request []byte, hash Fingerprint) {
	fields := 3
	switch {
	case hash != Fingerprint{}:
		fields = 5
	case a != 0:
		fields = 4
	}
	b.begin(commandWrite, fields)
	b.commands = wire.AppendUint(b.commands, uint64(id))
	b.commands = wire.AppendInt(b.commands, int64(refusal))
	b.commands = wire.AppendBytes(b.commands, request)
	if fields > 3 {
		b.commands = wire.AppendUint(b.commands, uint64(a))
	}
	if fields > 4 {
		b.commands = wire.AppendBytes(b.commands, hash[:])
	}
}

// Open adds a command that opens a session, attached to the proposing server. number counts that
// server's Opens in this boot. name is truncated to session.NameBytesMax. who is nil below
// [feature.Access]. In a cluster that has taken over from ZooKeeper, a zero secret is replaced by
// [session.ZooKeeperSecret].
func (b *Batch) Open(number uint64, secret session.Secret, timeoutMS int64, name string, who *access.Identity) {
	name = name[:min(len(name), session.NameBytesMax)]
	fields := 3
	switch {
	case who != nil:
		fields = 5
	case name != "":
		fields = 4
	}
	b.begin(commandOpen, fields)
	b.commands = wire.AppendUint(b.commands, number)
	b.commands = wire.AppendBytes(b.commands, secret[:])
	b.commands = wire.AppendInt(b.commands, timeoutMS)
	if fields > 3 {
		b.commands = wire.AppendString(b.commands, name)
	}
	if who != nil {
		b.commands = wire.AppendIdentity(b.commands, who)
	}
}

// Attach adds a command that attaches an open session to the proposing server. who is nil below
// [feature.Access].
// A non-empty name requires who, and names a session that was adopted from ZooKeeper.
func (b *Batch) Attach(id session.ID, secret session.Secret, a session.Attempt, who *access.Identity, name string) {
	fields := 3
	if who != nil {
		fields++
	}
	if name != "" {
		fields++
	}
	b.begin(commandAttach, fields)
	b.commands = wire.AppendUint(b.commands, uint64(id))
	b.commands = wire.AppendBytes(b.commands, secret[:])
	b.commands = wire.AppendUint(b.commands, uint64(a))
	if who != nil {
		b.commands = wire.AppendIdentity(b.commands, who)
	}
	if name != "" {
		b.commands = wire.AppendString(b.commands, name)
	}
}

// Expire adds a command that expires session id. It has no effect if the session was reattached
// after attempt a.
func (b *Batch) Expire(id session.ID, a session.Attempt) {
	b.begin(commandExpire, 2)
	b.commands = wire.AppendUint(b.commands, uint64(id))
	b.commands = wire.AppendUint(b.commands, uint64(a))
}

// Beat adds a renewal of the proposing server's lease.
func (b *Batch) Beat(number uint64, lowDisk bool) {
	b.begin(commandBeat, 2)
	b.commands = wire.AppendUint(b.commands, number)
	b.commands = wire.AppendBool(b.commands, lowDisk)
}

// NoSlack makes [Batch.Advance] omit the slack, as the entries of old logs do.
const NoSlack session.Clock = -1

// Advance adds a command that moves the cluster clock forward. Unless slack is NoSlack, it also
// sets [session.Table.Slack]. mark is the proposer's [State.Mark] at clock value from, which replicas
// compare with their own.
func (b *Batch) Advance(from, to, slack session.Clock, mark Mark) {
	fields := 5
	if slack != NoSlack {
		fields++
	}
	b.begin(commandAdvance, fields)
	b.commands = wire.AppendInt(b.commands, int64(from))
	b.commands = wire.AppendInt(b.commands, int64(to))
	b.commands = wire.AppendInt(b.commands, int64(mark.Clock))
	b.commands = wire.AppendUint(b.commands, mark.Digest)
	b.commands = wire.AppendUint(b.commands, Revision)
	if slack != NoSlack {
		b.commands = wire.AppendInt(b.commands, int64(slack))
	}
}

// Reap adds a command that deletes an expired container or TTL node. Since [feature.PromptReap], an
// empty path means the parent of the node in the entry's previous Reap command.
func (b *Batch) Reap(e znode.Expiry) { b.reap(e, 4) }

// ReapTimed is like Reap, but for a node whose TTL has elapsed on the proposer's own clock. The
// node's deadline may then be up to [TimedReapAheadMS] ahead of the cluster clock. It requires
// [feature.PromptReap].
func (b *Batch) ReapTimed(e znode.Expiry) {
	b.reap(e, 5)
	b.commands = wire.AppendBool(b.commands, true)
}

func (b *Batch) reap(e znode.Expiry, fields int) {
	b.begin(commandReap, fields)
	b.commands = wire.AppendString(b.commands, e.Path)
	b.commands = wire.AppendUint(b.commands, uint64(e.Czxid))
	b.commands = wire.AppendUint(b.commands, uint64(e.Mzxid))
	b.commands = wire.AppendInt(b.commands, e.Created)
}

// Watching adds a command that tells all servers, through a [Watched] effect, that a ZooKeeper
// client watches the children of the container at path. It is encoded as a Reap that matches no
// node, so it changes no state in any release.
func (b *Batch) Watching(path string) { b.Reap(znode.Expiry{Path: path, Created: -1}) }

// Raise adds a command that raises the feature level. It has no effect unless the level still
// equals from. If the cluster has no ID yet, cluster becomes its ID.
func (b *Batch) Raise(from, to Level, cluster ClusterID) {
	b.raise(3, from, to, cluster)
}

// RaiseSecured is like Raise. If the cluster is new ([State.IsNew]) and to is at least
// [feature.SecuredStart], the command also makes logins required, and creates the administrator
// admin, without a password, unless that name is empty.
func (b *Batch) RaiseSecured(from, to Level, cluster ClusterID, admin string) {
	b.raise(4, from, to, cluster)
	b.commands = wire.AppendString(b.commands, admin)
}

func (b *Batch) raise(fields int, from, to Level, cluster ClusterID) {
	b.begin(commandRaise, fields)
	b.commands = wire.AppendUint(b.commands, uint64(from))
	b.commands = wire.AppendUint(b.commands, uint64(to))
	b.commands = wire.AppendBytes(b.commands, cluster[:])
}

var errEntryVersion = errors.New("log entry of another version")

// decodeHeader reads the header of an entry; count commands follow in d.
func decodeHeader(d *wire.Decoder) (h Header, count int, capacity int64, err error) {
	fields := d.Array(6, wire.FieldsMax)
	version := d.Uint()
	h.Server = session.Server(d.Uint())
	h.Boot = session.Boot(d.Uint())
	h.Number = d.Uint()
	h.TimeMS = d.Int()
	n := d.Uint()
	if fields > 6 {
		capacity = d.Int()
	}
	if fields > 7 {
		h.Order = Order(d.Uint8())
	}
	for range fields - 8 {
		d.Skip()
	}
	switch {
	case d.Err() != nil:
		return Header{}, 0, 0, d.Err()
	case version != EntryVersion:
		return Header{}, 0, 0, errEntryVersion
	case n > CommandsMax:
		return Header{}, 0, 0, errors.New("log entry announces too many commands")
	}
	return h, int(n), capacity, nil
}
