package consensus

import "time"

// Sizes.
const (
	// CommandBytesMax is the maximum size of a command. It is far above any batch that a server
	// builds (about 1 MiB), and far below what fits into one message to a follower.
	CommandBytesMax = 16 << 20

	// snapshotBytesMin is the least log growth between two compactions, unless the disk is nearly
	// full. Replaying it takes about two seconds.
	snapshotBytesMin = 64 << 20

	// snapshotGainMin is the least disk space that a snapshot must be expected to free when the
	// disk is nearly full.
	snapshotGainMin = 1 << 20

	// bandwidthMin is the slowest link that timeouts allow for, in bytes per second: 4 Mbit/s
	// shared by four followers. A proposal's first timeout includes the time to send it at this
	// rate.
	bandwidthMin = 125_000

	// largeCommandBytes is the size above which a late command is resent only after its loss has
	// been confirmed. On a narrow link it is usually just queued behind other replicas' commands,
	// and a second copy would double the delay.
	largeCommandBytes = 16 << 10

	// QueueBytesDefault is the default for Config.QueueBytes: several times what a fast network
	// carries between two elections. It also limits Dragonboat's message queues, although the
	// transport's flow control normally keeps those far smaller.
	QueueBytesDefault = 256 << 20
)

// Counts.
const (
	// startGapMax bounds the random gap between consecutive boot numbers. With this bound, two
	// copies of a data directory choose the same next number about once in a million boots. Every
	// entry carries the boot number, so it should stay small.
	startGapMax = 1 << 20

	// snapshotEntriesDefault is the number of log entries between two snapshots of a state that is
	// not larger than snapshotBytesMin. An entry is a batch of many writes.
	snapshotEntriesDefault = 20_000

	// A snapshot is due because of replay time only if replaying the log would take at least
	// replayWorkPerSnapshot times as long as writing the previous snapshot did, excluding pauses.
	replayWorkPerSnapshot = 4

	// The snapshot writer stops pausing once the log has grown, during the snapshot, by lateEntries
	// times the usual number of entries between snapshots. The limit can be this generous because
	// such entries are mostly small: replaying 100,000 takes a second or two.
	lateEntries = 4

	// roundsPerRTT is how many overlapping read barrier rounds may begin per round trip. A read
	// waits for the next round to begin, which adds at most 3% to its latency.
	roundsPerRTT = 32

	// retryDoublingsMax is the maximum number of times that retries double the timeout of a
	// proposal or ReadIndex.
	retryDoublingsMax = 2

	// A follower stops accepting entries while its unapplied entries exceed 1/backlogShare of
	// Config.QueueBytes. The rest of the queue is for entries that are already in transit.
	backlogShare = 4

	// retainedIntervals bounds the log that a leader keeps for followers that are catching up, in
	// snapshot intervals. A follower starts up to one interval behind. If its link is faster than
	// the write rate, the log grows by less than a second interval while it receives the snapshot.
	// The third interval covers loading the snapshot.
	retainedIntervals = 3

	// churnElections is the number of elections within churnWindow that is reported as a problem. A
	// quick rolling restart of five servers can cause five.
	churnElections = 6

	// compactionOverhead is the number of entries that stay in the log below the index of a
	// snapshot that the replica has loaded. For snapshots that it writes, see
	// [snapshotSchedule.overhead].
	compactionOverhead = 5_000
)

// Durations in ticks (Config.Tick, 20 ms by default; ticks cost CPU time even when idle). Waits for
// a commit or a leader scale with the election timeout; see pacer.ticks.
const (
	electionTicks  = 10 // randomized to 10-20; less fails under load on two cores
	heartbeatTicks = 2
	// submitTicks is how long a proposal may take before another copy is proposed. It matters only
	// for losses without a change of leader, such as a broken connection.
	submitTicks = 50
	// handOverTicks is the write timeout for sending an entry directly to the leader, which packs
	// it with other entries.
	handOverTicks = 2
	// barrierTicks is the timeout of a ReadIndex request. It equals two election timeouts.
	barrierTicks = 2 * electionTicks
	// barrierRetryTicks is the first ReadIndex timeout after a leader change. A new leader silently
	// drops ReadIndex until its first commit, which takes one round trip and one fsync.
	barrierRetryTicks = 1
	// questionTicks is how long a read barrier waits for the peers' responses, and then again for
	// the machine to catch up, before it falls back to Raft's ReadIndex. Peers respond much sooner
	// unless they are starved of CPU.
	questionTicks = 2
	// rosterTicks is the interval at which the leader checks whether new members have caught up,
	// and at which every member checks whether it has a leader.
	rosterTicks = 12
	// leaderSilenceTicks is how long a non-voter goes without messages before it considers the
	// leader lost. It is long because the leader skips some heartbeats to non-voters during reads.
	leaderSilenceTicks = 5 * electionTicks
	// removalCheckTicks is how long a leaderless member waits before checking whether it was
	// removed. It is far longer than an election.
	removalCheckTicks = 100
	// askPastTicks is how long a starting replica waits for the peers' responses that show whether
	// its data directory is an older copy. It is far shorter than an election.
	askPastTicks = 5
	// retryTicks is the pause after Dragonboat has rejected a request although there is a leader.
	retryTicks = 1
)

// Times.
const (
	tickDefault = 20 * time.Millisecond

	// electionTimeoutMax bounds Config.ElectionTimeout, to catch a wrong unit.
	electionTimeoutMax = time.Minute
	// adaptEvery is how often the election timeout is recomputed. It is half the minimum timeout.
	adaptEvery = 100 * time.Millisecond
	// reluctantFor is the period after giving up leadership during which a server delays its
	// campaigns, so that another server wins. The delay includes a margin of reluctantBy, because
	// the others' election timeouts may be longer than its own.
	reluctantFor = 30 * time.Second
	reluctantBy  = time.Second
	// snapshotVerifiedFor is how long a successful check of a snapshot file is cached. A follower
	// without disk space asks for the same file every few seconds.
	snapshotVerifiedFor = 10 * time.Second
	// sampleValidFor is how long a member counts as responding after a probe: four probe intervals.
	sampleValidFor = 2 * time.Second
	// rttResolution is the smallest difference between round trips that is not scheduling noise.
	rttResolution = 2 * time.Millisecond
	// overlapRTTMin is the minimum round-trip time at which barrier rounds overlap. Below it,
	// larger rounds save more CPU time than overlapping saves in waiting.
	overlapRTTMin = 5 * time.Millisecond
	// successionPoll is the shortest interval between two checks during a leadership transfer.
	successionPoll = time.Millisecond
	// A membership query's timeout grows with this replica's measured lag. queryLagMax caps the lag
	// that is taken into account, which limits the time wasted if the query is lost.
	queryLagMax = 10 * time.Second
	// retainFor is how long the leader keeps log entries for a follower after its last message.
	retainFor = 10 * time.Second
	// churnWindow is the period over which elections are counted.
	churnWindow = time.Minute
	// claimWait is how long a server waits for messages from an existing cluster before it creates
	// a single-server cluster. It covers an election in that cluster, and the pause between a
	// peer's connection attempts.
	claimWait = 2 * time.Second

	// strayReportFor is how long a problem stays reported after a removed server, or a server of
	// another cluster, last made contact. It spans a supervisor's restart delay and a monitoring
	// interval.
	strayReportFor = time.Minute

	// monitorEvery is the monitor's polling interval.
	monitorEvery = time.Second
	// If more than sleepMin passes between two polls, the monitor assumes that the process was
	// suspended.
	sleepMin = 3 * monitorEvery
	// quorumReportAfter is the time without a leader before quorum loss is logged. It far exceeds
	// an election, and exceeds the transport's two-second timeout so that the message can
	// distinguish a network failure from a server failure.
	quorumReportAfter = 3 * time.Second
	// startReportAfter replaces quorumReportAfter at startup, since peers may start later.
	startReportAfter = 30 * time.Second
	// electionReportAfter replaces quorumReportAfter while a majority responds, since busy machines
	// may need several elections.
	electionReportAfter = 10 * time.Second
	// memberReportAfter is how long a member is silent before its leader logs it.
	memberReportAfter = 5 * time.Second
	// syncJudgeEvery is the period over which fsync times are averaged. The disk is reported as
	// slow if the average reaches slowSyncMin. For comparison, a hard disk takes 10 to 20 ms.
	syncJudgeEvery = 10 * time.Second
	slowSyncMin    = 100 * time.Millisecond

	// pastsSaveEvery is the interval for persisting the peers' acknowledged indexes.
	pastsSaveEvery = 10 * time.Second

	// askEvery is the polling interval on first start. It doubles up to askEveryMax.
	askEvery    = 20 * time.Millisecond
	askEveryMax = time.Second
	// While a first start waits for other members, it logs which ones are missing after
	// firstStartReportAfter, and then every firstStartReportEvery.
	firstStartReportAfter = time.Second
	firstStartReportEvery = 3 * time.Second
	// After finding a member list conflict, a server stays up so that its peers can learn of it. It
	// waits up to disputeTimeout for peers that it has never reached, and up to disputeTimeoutMax
	// for running peers, whose disks may be busy.
	disputeTimeout    = 3 * time.Second
	disputeTimeoutMax = 10 * time.Second

	// The snapshot writer initially pauses snapshotPauses times as long as it works. No single
	// pause exceeds snapshotPauseMax.
	snapshotPauses   = 5
	snapshotPauseMax = 200 * time.Millisecond
	// snapshotIdleAfter is the time without writes or linearizable reads after which the snapshot
	// writer stops pausing.
	snapshotIdleAfter = 50 * time.Millisecond
	// replayWorkMin is the minimum estimated replay time that makes a snapshot due. Ordinary writes
	// reach snapshotBytesMin in a quarter of this time, so they rarely trigger this limit, even on
	// a slow CPU.
	replayWorkMin = 8 * time.Second
	// snapshotCheckEvery is how often the disk space is checked.
	snapshotCheckEvery = time.Second
	// snapshotRetryMax caps the backoff after a snapshot that fails or frees no space.
	snapshotRetryMax = 5 * time.Minute
	// snapshotTimeout is how long Dragonboat keeps a request for a snapshot.
	snapshotTimeout = 24 * time.Hour
)
