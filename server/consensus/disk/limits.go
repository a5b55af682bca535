package disk

import "time"

const (
	// logBufferBytes is the size of each of the 16 write buffers that tan allocates at startup. One
	// Raft group uses only one, and a larger record gets its own. Dragonboat's smallest preset, 4
	// MiB, would add 60 MiB of idle heap.
	logBufferBytes = 256 << 10

	// segmentBytes is the disk space that a segment reserves. tan rotates at 64 MiB, and the last
	// record extends past that.
	segmentBytes = 64<<20 + 128<<10

	// segmentZeros is how far ahead of the records a segment is zero-filled. One sync in hundreds
	// also writes the zeros, and is only slightly slower.
	segmentZeros = 256 << 10

	// spareStep is how much of the spare file is released at once when the disk is full.
	spareStep = 1 << 20

	// pageBytes is the disk page size. Zero fill ends at a page boundary, which distinguishes a
	// zero-filled segment from a closed one.
	pageBytes = 4 << 10

	// snapshotSpareBytes is the disk space that a snapshot leaves free for the next two segments. A
	// smaller snapshot leaves only its own size.
	snapshotSpareBytes = 2 * segmentBytes

	// snapshotSyncBytes is the interval between syncs while a snapshot is written. Syncing the
	// whole file at once would block log syncs for half a second.
	snapshotSyncBytes = 8 << 20

	// replayBytesMax and replayTimeMax bound one read of the log. Bytes alone do not bound the
	// time, because tan reopens the file for each record.
	replayBytesMax = 1 << 20
	replayTimeMax  = 10 * time.Millisecond

	// The number of entries read between two checks of the clock doubles from replayStepEntriesMin
	// to replayStepEntriesMax. Even the minimum outpaces the single commit that triggered the read.
	// It must be small: every ReadIndex that arrives during one read causes another read before the
	// leader sends its next heartbeat.
	replayStepEntriesMin = 4
	replayStepEntriesMax = 64
)
