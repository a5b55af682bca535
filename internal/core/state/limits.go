package state

import "github.com/coxswain-io/coxswain/znode"

// Limits and versions. They are constants because all replicas must apply an entry alike.
const (
	// EntryVersion is the format of a log entry. An entry of another version has no effect.
	EntryVersion = 1

	// Revision is the version of Apply's behavior that was used before [Level] existed. Replicas
	// compare digests only within the same revision, because replaying an old log would otherwise
	// look like divergence. Revision 1 is not stored in entries, 2 adds tombstones, and 3 extends
	// TTLs by session.MaxStepMS. It stays at 3: any further change, even to the text of a reply,
	// requires a new level.
	Revision = 3

	// SnapshotVersion is the snapshot format above [feature.First]. The first level uses format 2,
	// which has no level field, so that the preceding release can read it. Format 1, without names
	// and tombstones, is also readable.
	SnapshotVersion      = 3
	snapshotVersionFirst = 2

	// CommandsMax is the largest number of commands in one entry.
	CommandsMax = 1 << 20

	// TimedReapAheadMS is how far ahead of the cluster clock [Batch.ReapTimed] may delete a node.
	// It makes up for the padding added to a TTL and for the lag of the cluster clock, which are
	// session.MaxStepMS each. If the clock has more slack than that, deletion is delayed, which
	// gives slow renewals more time.
	TimedReapAheadMS = 2000

	// keyRetentionMS is how long an idempotency key is kept, on the cluster clock.
	keyRetentionMS = 10 * 60 * 1000

	// keyBytesMax and userKeyBytesMax bound the memory for idempotency keys, in total and per user.
	// Since feature.Accounts they apply outside namespaces; see [State.keyLimit].
	// A key costs its reply plus keyOverheadBytes, so a user can hold about 130,000 typical keys.
	keyBytesMax      = 64 << 20
	userKeyBytesMax  = 32 << 20
	keyOverheadBytes = 192

	// sessionOverheadBytes estimates the memory of a session with its name and permissions, and
	// idOverheadBytes that of each of its identities.
	sessionOverheadBytes = 512
	idOverheadBytes      = 48

	// grantedSessionBytes is the memory granted per session to a namespace that has a session
	// limit. Its sessions may together use at least this amount times the limit.
	grantedSessionBytes = 4 << 10

	// smallResultBytes is the reply size that may always be recorded for a write. It fits the reply
	// to any release of a lock or claim, and to any single operation that reads no data.
	smallResultBytes = znode.MaxPathBytes + 512

	// reducedWindow and reducedWindowBytes limit the count and size of a session's unacknowledged
	// replies while its namespace retains too many replies.
	reducedWindow      = 16
	reducedWindowBytes = 1 << 10

	// fullReserveBytes is how many bytes of replies, and separately of idempotency keys, a
	// namespace may hold while the cluster is out of disk space or memory. The reserve lets its
	// users still delete data.
	fullReserveBytes = 1 << 20

	// fullClaimReserveBytes replaces fullReserveBytes for requests that acquire something (see
	// acquires), because the reply to a queue claim contains the item, of up to 1 MiB.
	fullClaimReserveBytes = 8 << 20

	// UploadBytesMax is the size limit of an upload. It exceeds the largest request of any protocol.
	UploadBytesMax = 4 << 20

	// FrontBytesMin is how much of a request must be left for the command that follows a
	// [Batch.Join]. It covers the request's header.
	FrontBytesMin = 64

	// openUploadsMax limits the open uploads of one server, and closedUploadsMax the closed ones
	// of the whole cluster.
	openUploadsMax   = 8
	closedUploadsMax = 4

	// An upload is idle after uploadSilenceMS without an entry from its server. It is removed
	// uploadRetentionMS after that entry, or after it was closed.
	uploadSilenceMS   = 3000
	uploadRetentionMS = 30_000

	// changesKeepMax is the largest capacity of the change and result buffers that is kept between
	// two commands.
	changesKeepMax = 1024

	// snapshotChunkBytes is the size at which a snapshot chunk is flushed. It makes the header and
	// checksum negligible and keeps the writer's buffer small.
	snapshotChunkBytes = 256 << 10

	// snapshotChunkBytesMax is the largest chunk that is read. A chunk's last value may extend past
	// snapshotChunkBytes. The largest values are nodes with their data, and sessions and tombstones
	// with their recorded replies (session.WindowBytes plus one reply).
	snapshotChunkBytesMax = 16 << 20
)
