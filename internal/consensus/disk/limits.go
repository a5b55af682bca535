package disk

import "time"

const (
	// logBufferBytes is the size of each of the 16 write buffers that tan allocates at startup. One
	// Raft group uses only one, and a larger record gets its own. Dragonboat's smallest preset, 4
	// MiB, would add 60 MiB of idle heap.
	logBufferBytes = 256 << 10

	// segmentBytes is the disk space reserved for each log file (segment). tan starts a new file
	// once the current one reaches 64 MiB; the extra space is for the record that crosses that
	// limit.
	segmentBytes = 64<<20 + 128<<10

	// segmentZeros is how many bytes of zeros are written at a time beyond the last record of a log
	// file. With this size, only one sync in several hundred has to write new zeros, and that sync
	// is only slightly slower.
	segmentZeros = 256 << 10

	// spareStep is how much of the spare file is released at once when the disk is full.
	spareStep = 1 << 20

	// pageBytes is the disk page size. Zero-filling always ends at a page boundary, so a log file
	// whose size is not a multiple of pageBytes is known to have no zeros left at its end.
	pageBytes = 4 << 10

	// snapshotSpareBytes is the disk space that must remain free for the next two log files while a
	// snapshot is written. A snapshot smaller than this needs to leave only its own size free.
	snapshotSpareBytes = 2 * segmentBytes

	// snapshotSyncBytes is the interval between syncs while a snapshot is written. Syncing the
	// whole file at once would block log syncs for half a second.
	snapshotSyncBytes = 8 << 20

	// replayBytesMax and replayTimeMax bound one read of the log. A size limit alone would not
	// bound the time, because tan reopens the file for each record.
	replayBytesMax = 1 << 20
	replayTimeMax  = 10 * time.Millisecond

	// The log is read in steps, and replayTimeMax is checked after each. The number of entries per
	// step doubles from replayStepEntriesMin to replayStepEntriesMax. Each new commit triggers one
	// read, so the minimum must be above 1 for a lagging follower to catch up. It must also be
	// small, because every ReadIndex that arrives during one read causes another read before the
	// leader sends its next heartbeat.
	replayStepEntriesMin = 4
	replayStepEntriesMax = 64
)
