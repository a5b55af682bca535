package watch

import (
	"unsafe"

	"github.com/coxswain-io/coxswain/wire"
)

const (
	// MaxPerWatcher is the default limit on one connection's watches of all kinds. Beyond it, both
	// the registration and its read fail with [ErrTooMany].
	MaxPerWatcher = wire.WatchesMax

	// MaxPathBytesPerWatcher bounds the total size of those watches' paths. With up to about 400
	// bytes of overhead per watch, a client costs less than 60 MB.
	MaxPathBytesPerWatcher = 16 << 20

	// RingBytes is the default size of the change history. It holds about 200,000 small sets or a
	// million creates: several seconds at peak throughput, or ten minutes at 300 writes per second.
	// It should cover a reconnect within the session timeout, and a paginated listing.
	RingBytes = 64 << 20

	// RingAgeMS is the default age limit of the history. No session timeout is longer, and a
	// client that loses its session rereads everything.
	RingAgeMS = 10 * 60 * 1000

	// keysShare reserves 1/keysShare of the history for the changes that [Ring.RetainKeys] keeps, and
	// the rest for the ring. Each may use what the other leaves free.
	keysShare = 2

	// StepChangesMax bounds the changes that one [Table.Step] scans while blocking writes. At 50 ns
	// per unwatched change, or 300 ns with thousands of watches, that takes about a millisecond.
	StepChangesMax = 4096

	// DropWatchesMax bounds the watches that one [Table.DropSome] removes while blocking writes. At
	// a microsecond each, that takes about a millisecond.
	DropWatchesMax = 1024

	// The memory that a watch uses, excluding its path. TestChargesFollowTheHeap checks these
	// values.
	oneShotBytes    = 96  // one watch's entries in two maps
	watcherSetBytes = 272 // the set that holds the one-shot watchers of one path and kind
	persistentBytes = 192

	// postponedBytes is the memory of a postponed event and its node, without the path and data.
	postponedBytes = 224

	// notificationBytes estimates the size of an event without its path and data, in bytes.
	notificationBytes = 64

	// chunkLen is the number of changes that the ring allocates at a time (14 KiB).
	chunkLen = 256

	// entryBytes is the size of one ring entry.
	entryBytes = int64(unsafe.Sizeof(entry{}))

	// keyPageLen is the number of changes that a key log allocates at a time (768 bytes). It is small
	// because each keyspace has a log.
	keyPageLen = 32

	// keyChangeBytes is the size of one change in a key log, with its share of the page's overhead.
	keyChangeBytes = int64(unsafe.Sizeof(keyChange{})) + 8

	// versionBytes is the memory that the ring retains for one node version, excluding data: the
	// node and its optional extra fields.
	versionBytes = 80 + 80

	// The allocator may round a size up by as much as 1/allocatorWaste, so memory estimates add
	// that fraction.
	allocatorWaste = 8

	// placeBytes is the additional memory retained for a deleted node: its position in the tree and
	// its emptied child directory.
	placeBytes = 32 + 96
)
