package transport

import "time"

// Sizes.
const (
	// messagesBytesMax bounds a message frame: Dragonboat's batch limit of 64 MiB, plus headers.
	messagesBytesMax = 64<<20 + 8<<20

	// chunkBytesMax bounds a snapshot chunk frame: 2 MiB plus metadata.
	chunkBytesMax = 4 << 20

	// queryBytesMax bounds a query or response: a few integers and the cluster name.
	queryBytesMax = 1 << 10

	// infoBytesMax bounds a server description: member lists of at most a few dozen addresses.
	infoBytesMax = 64 << 10

	// watchersBytesMax is added to infoBytesMax for the response to a peerquery.WatchersQuery.
	watchersBytesMax = 4 << 20

	// entryBytesMax is the maximum size of the entry in a frameEntry. Package consensus sends only
	// smaller entries in such frames.
	entryBytesMax = 1 << 20

	// pipelinedBytesMax bounds a pipelined entry: the largest command and its header.
	pipelinedBytesMax = 16<<20 + 1<<10

	// growBytes is the initial allocation for a frame's payload. The buffer doubles whenever it is
	// full.
	growBytes = 64 << 10

	// windowBytes bounds the unacknowledged entries sent to one follower; the last append may
	// exceed it. It sustains about 30 MB/s at a round trip of 250 ms.
	windowBytes = 8 << 20

	// dataFrameBytes is the frame size at which no further append is added to a frame.
	dataFrameBytes = 256 << 10

	// readStepBytes and writeStepBytes are how many bytes must be transferred to renew a deadline.
	readStepBytes  = 32 << 10
	writeStepBytes = 256 << 10

	// The padding before each probe fills one packet of the connection: at least an Ethernet frame,
	// and at most a jumbo frame.
	paddingBytesMin, paddingBytesMax = 1500, 9216

	// keepBytes is the largest buffer that a connection keeps for its next frame.
	keepBytes = 1 << 20
)

// Counts.
const (
	// inboundMax bounds accepted connections; further ones are closed immediately. A member needs
	// six, or seven while it sends a snapshot.
	inboundMax = 256

	// readVotersMax bounds the voters in a read index response.
	readVotersMax = 100

	// identifyMax bounds the concurrent queries to replicas with unverified addresses.
	identifyMax = 16
)

// Times.
const (
	// handshakeTimeout limits the TLS handshake, and then the wait for the first frame.
	handshakeTimeout = 5 * time.Second
	// idleTimeout closes an idle accepted connection. Senders close theirs after one minute.
	idleTimeout = 2 * time.Minute
	// frameTimeout is how long reading or writing a frame may make no progress. Frames have no
	// overall deadline, since that would assume a bandwidth.
	frameTimeout = 5 * time.Second
	// bulkStallMax replaces frameTimeout and unacknowledgedMax when sending entries and snapshots.
	// It is long because a write can block for many seconds on a slow link: the kernel wakes the
	// writer only when a third of the send buffer, which holds up to 4 MiB, is free.
	bulkStallMax = 30 * time.Second
	// staleRejectionsFor is how long after entries are resent a follower's rejections may still
	// refer to the entries sent before. If it is too short, some entries are sent twice.
	staleRejectionsFor = 500 * time.Millisecond
	// backlogPoll is the interval at which a backlogged replica checks for progress.
	backlogPoll = 5 * time.Millisecond
	// probeEvery is the interval between measurements of a member.
	probeEvery = 500 * time.Millisecond
	// dialTimeout covers connecting and the TLS handshake.
	dialTimeout = 5 * time.Second
	// reconnectAfter is the initial pause between connection attempts. It doubles up to
	// reconnectAfterMax, the minimum election timeout, so that a returning member hears from the
	// leader before it campaigns. A connection that outlasts the maximum resets the pause.
	reconnectAfter    = 20 * time.Millisecond
	reconnectAfterMax = 200 * time.Millisecond
	// keepAliveEvery is how often TCP probes an idle connection.
	keepAliveEvery = 10 * time.Second
	// unacknowledgedMax is how long sent data may stay unacknowledged before the connection is
	// closed. A lower value would disconnect peers that are briefly starved of CPU.
	unacknowledgedMax = 2 * time.Second
	// drainTimeout is how long the sender of a snapshot waits, after the last chunk, for the peer
	// to read everything. It covers full socket buffers at 1 Mbit/s. Giving up early makes Raft
	// send another snapshot.
	drainTimeout = 2 * time.Minute
	// acceptPauseMin is the pause after a failed accept. It doubles up to acceptPauseMax.
	acceptPauseMin = 5 * time.Millisecond
	acceptPauseMax = time.Second

	// sidePauseMin is the pause before reconnecting after one of the [sideLinks] fails. It doubles
	// up to sidePauseMax.
	sidePauseMin = 100 * time.Millisecond
	sidePauseMax = 5 * time.Second
	// abortAfter is how long the write of a pipelined entry must have been blocked before a request
	// to abort it takes effect.
	abortAfter = 10 * time.Millisecond
	// sideIdleMax is how long one of the [sideLinks] may be idle and still be reused. It is below
	// idleTimeout, after which the peer closes the connection.
	sideIdleMax = time.Minute

	// askTimeout limits one query and its response.
	askTimeout = 2 * time.Second
	// saveTimeout is the timeout of a request that the peer syncs to disk before it responds.
	saveTimeout = 10 * time.Second
	// aliveFor is how long a server counts as running after its last message. A follower responds
	// to its leader far more often.
	aliveFor = time.Second
	// identifyPause is the interval between queries to a replica with an unverified address.
	identifyPause = 20 * time.Millisecond
	// snapshotRefusedPause delays rejecting a snapshot that does not fit on disk, because the
	// sender retries immediately.
	snapshotRefusedPause = 2 * time.Second
)
