package transport

import "time"

// Sizes.
const (
	// messagesBytesMax bounds a frame with messages. Dragonboat packs at most 64 MiB into one batch; the rest is for headers.
	messagesBytesMax = 64<<20 + 8<<20

	// chunkBytesMax bounds a frame with one chunk of a snapshot: 2 MiB and its description.
	chunkBytesMax = 4 << 20

	// queryBytesMax bounds a question and an answer: a few numbers and the name of a cluster.
	queryBytesMax = 1 << 10

	// infoBytesMax bounds what a server says about itself: two lists of members, of at most a few dozen addresses.
	infoBytesMax = 64 << 10

	// entryBytesMax bounds an entry that is handed over. The log hands over smaller ones only.
	entryBytesMax = 1 << 20

	// pipelinedBytesMax bounds a pipelined entry: the largest command and its header.
	pipelinedBytesMax = 16<<20 + 1<<10

	// growBytes is how much of a frame is allocated before any of its payload has come. After that the buffer doubles
	// each time it is full.
	growBytes = 64 << 10

	// windowBytes bounds the unacknowledged entries sent to one follower; the last append may
	// exceed it. It sustains about 30 MB/s at a round trip of 250 ms.
	windowBytes = 8 << 20

	// dataFrameBytes is the size from which a frame takes no further append.
	dataFrameBytes = 256 << 10

	// readStepBytes and writeStepBytes are the progress that renews a deadline.
	readStepBytes  = 32 << 10
	writeStepBytes = 256 << 10

	// keepBytes is the largest buffer that a connection keeps for its next frame.
	keepBytes = 1 << 20
)

// Counts.
const (
	// inboundMax bounds accepted connections. A member needs five, or six while it sends a snapshot. Further ones are closed at once.
	inboundMax = 256

	// readVotersMax bounds the voters in an answer to a frameReadQuestion.
	readVotersMax = 100

	// identifyMax bounds how many replicas of unknown address are asked who they are at the same time.
	identifyMax = 16
)

// Times.
const (
	// handshakeTimeout is from accept to the end of the TLS handshake, and from there to the first whole frame.
	handshakeTimeout = 5 * time.Second
	// idleTimeout closes an accepted connection without frames. Senders close theirs after one minute.
	idleTimeout = 2 * time.Minute
	// frameTimeout is how long reading or writing a frame may make no progress. Frames have no
	// overall deadline, since that would assume a bandwidth.
	frameTimeout = 5 * time.Second
	// bulkStallMax replaces frameTimeout and unacknowledgedMax when sending entries and snapshots.
	// The kernel wakes a writer only when a third of its send buffer, up to 4 MiB, is free.
	bulkStallMax = 30 * time.Second
	// staleRejectionsFor is how long rejections may still refer to the previous run of entries.
	// If the guess is too short, some entries are sent twice.
	staleRejectionsFor = 500 * time.Millisecond
	// probeEvery is the interval between measurements of a member.
	probeEvery = 500 * time.Millisecond
	// dialTimeout covers connecting and the TLS handshake.
	dialTimeout = 5 * time.Second
	// reconnectAfter is the time between two attempts to connect again. It doubles up to reconnectAfterMax, which is an election: a
	// member that comes back gets messages of the leader before it stands for election. After a connection that lasted longer than the maximum,
	// the time is reconnectAfter again.
	reconnectAfter    = 20 * time.Millisecond
	reconnectAfterMax = 200 * time.Millisecond
	// repeatAfter is how long the same acknowledgement is not sent again. It is shorter than the time between two heartbeats, after which a
	// leader asks again for what it has missed.
	repeatAfter = 10 * time.Millisecond
	// keepAliveEvery is how often TCP probes an idle connection.
	keepAliveEvery = 10 * time.Second
	// unacknowledgedMax is how long sent data may stay unacknowledged before the connection ends. With less, a peer that gets no CPU for
	// a moment would count as gone.
	unacknowledgedMax = 2 * time.Second
	// drainTimeout is how long the end of a snapshot connection waits until the peer has read everything.
	// It covers full socket buffers at 1 Mbit/s. Giving up early makes Raft send another snapshot.
	drainTimeout = 2 * time.Minute
	// acceptPauseMin is the pause after a failed accept, as when no descriptors are left. It doubles up to acceptPauseMax.
	acceptPauseMin = 5 * time.Millisecond
	acceptPauseMax = time.Second

	// sidePauseMin is the time until another attempt at a connection besides that for messages. It doubles up to sidePauseMax.
	sidePauseMin = 100 * time.Millisecond
	sidePauseMax = 5 * time.Second
	// abortAfter is how long the write of a pipelined entry blocks before it can be aborted.
	abortAfter = 10 * time.Millisecond
	// sideIdleMax is how long such a connection is kept unused. The peer closes it after idleTimeout.
	sideIdleMax = time.Minute

	// askTimeout is for one question and its answer.
	askTimeout = 2 * time.Second
	// saveTimeout is for a request that the peer syncs to its disk before it responds.
	saveTimeout = 10 * time.Second
	// aliveFor is how long a server counts as running after its last message. A follower answers its leader far more often.
	aliveFor = time.Second
	// identifyPause is the time between two questions to the same replica of unknown address.
	identifyPause = 20 * time.Millisecond
	// snapshotRefusedPause is how long a sender is kept waiting whose snapshot does not fit on this disk. It would try again at once.
	snapshotRefusedPause = 2 * time.Second
)
