package wire

import (
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// Protocol limits. A server announces the ones that clients must observe in [Limits].
const (
	// HelloFrameMax is the maximum frame body size, in bytes, before a session is attached. A
	// [Hello] without credentials is under 300 bytes.
	HelloFrameMax = 4 << 10

	// FrameMax is the maximum request body size, in bytes, once a session is attached. It fits one
	// value of DataMax bytes, or a multi with several large values.
	FrameMax = 2 << 20

	// ReplyFrameMax is the maximum body size, in bytes, of a server frame. It exceeds FrameMax
	// because a multi's reply can reach 3.2 MiB: it repeats every path of the request, adds up to
	// 150 bytes per operation, and can include DataMax bytes of read data. The limit also fits a
	// page whose last entry overshoots PageBytesMax. A multi-read fails with [CodeTooLarge] if its
	// reply would exceed FrameMax.
	ReplyFrameMax = 4 << 20

	// DiscardMax is the largest frame body, in bytes, that a reader discards to keep the connection
	// open. A longer one suggests a different protocol, and the connection is closed.
	DiscardMax = 64 << 20

	// RequestHeadMax is the maximum size, in bytes, of a request frame excluding the request body:
	// the length prefix, array header, kind and three numbers of up to nine bytes.
	RequestHeadMax = 4 + 1 + 2 + 3*9

	// FrameHeadBytes is the number of bytes retained from a discarded frame so that the reply can
	// carry its xid. It exceeds RequestHeadMax because newer clients may send longer headers.
	FrameHeadBytes = 64

	// FrameBufferBytes is the size of a [FrameReader]'s buffer. It lets one system call read many
	// typical frames.
	FrameBufferBytes = 16 << 10

	// FrameBufferKeepMax is the largest buffer, in bytes, that a [FrameReader] retains between
	// large frames. It is sized for consecutive pages of a list (PageBytesMax).
	FrameBufferKeepMax = 320 << 10

	// DataMax is the maximum size of a node's data, in bytes.
	DataMax = znode.MaxDataBytes

	// OpsMax is the maximum number of operations in a multi, or in a transaction's conditions and
	// branches combined.
	OpsMax = znode.MaxOps

	// ImportNodesMax is the maximum number of nodes in one import part.
	ImportNodesMax = 1000

	// ReadsMax is the maximum number of reads in a multi-read, which runs under a single lock.
	ReadsMax = 1000

	// WindowDefault is the maximum number of a session's writes with unacknowledged replies.
	// Servers retain those replies, in memory and in snapshots, in case the writes are resent.
	WindowDefault = session.Window

	// WatchesMax is the default limit on watches per connection, one-shot and persistent combined.
	WatchesMax = 100_000

	// WatchPathsPerFrameMax is the maximum number of paths across the three lists of a SetWatches,
	// or of watches in an AddWatches. It bounds how long the server holds its lock. Clients split
	// larger sets across requests.
	WatchPathsPerFrameMax = 4096

	// WatchBytesPerFrameMax limits the total path bytes that a client puts in one SetWatches or
	// AddWatches, keeping it well below FrameMax.
	WatchBytesPerFrameMax = 128 << 10

	// PageLimitMax is the maximum number of entries in a page, and the default if the limit is 0.
	PageLimitMax = 10_000

	// PageBytesMax is the size, in bytes, at which a server ends a page. Larger pages would delay
	// other replies on the connection.
	PageBytesMax = 256 << 10

	// NameBytesMax is the maximum length of a client name, in bytes.
	NameBytesMax = 128

	// DetailBytesMax is the length, in bytes, to which the detail of a failure, welcome or goodbye
	// is truncated.
	DetailBytesMax = 512

	// FieldsMax is the maximum number of fields in a message. Current messages use at most half.
	FieldsMax = 32

	// SkipDepthMax is the maximum array nesting in a skipped field. The deepest message has eight
	// levels, reached by the stat of a transaction's operation in an Outcomes result.
	SkipDepthMax = 16
)
