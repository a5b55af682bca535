package simulation

import (
	"time"

	"github.com/coxswain-io/coxswain/session"
)

// Machines and networks.
const (
	// nodesMax allows for five voters and an observer.
	nodesMax = 6
	// readTime is the mean time to read a log record.
	readTime = 100 * time.Microsecond
	// snapshotTime is the mean time to write or load a snapshot.
	snapshotTime = 20 * time.Millisecond
	// electionTime is about how long followers wait for a leader.
	electionTime = 300 * time.Millisecond
	// bootTime is the mean time for which a machine is unreachable after a power failure.
	bootTime = 200 * time.Millisecond
	// userTimeout is how long a connection between servers survives a partition.
	userTimeout = 2 * time.Second
	// wireDelay is the mean one-way delay between clients and servers. It is shorter than a commit,
	// so that requests arrive between the log's steps. wireDelayBad is about one election.
	wireDelay    = time.Millisecond
	wireDelayBad = 100 * time.Millisecond
	// windowBytes and peerWindowBytes are a connection's buffers, small enough to fill up.
	windowBytes     = 64 << 10
	peerWindowBytes = 256 << 10
)

// Faults. The times are means.
const (
	faultEvery = 400 * time.Millisecond
	faultLasts = 800 * time.Millisecond
	// lagMean is the extra time that a slow server takes for each call of Apply.
	lagMean = 50 * time.Millisecond
	// lateDelay is the delay of messages to a server that learns of commits late.
	lateDelay = 30 * time.Millisecond
	// A storm transfers the leadership faster than elections settle.
	stormTransfers = 8
	stormEvery     = 150 * time.Millisecond
	// driftMax bounds a clock's rate error. Sessions allow for an eighth between any two clocks.
	driftMax = 0.06
	// exileMin is long enough for the other servers to expire the sessions of an isolated one.
	exileMin = sessionOverWithin + 2*time.Second
	// The operator attempts a membership change about every changeEvery, for at most changeWithin.
	changeEvery  = 700 * time.Millisecond
	changeWithin = 3 * time.Second
	// drainWithin bounds draining before a clean shutdown.
	drainWithin = 2 * time.Second
	// duplicates is how many commands one fault proposes again.
	duplicates = 12
	// strandEntriesMax is the longest snapshot interval that a stranded follower can miss.
	strandEntriesMax = 100
	// One in aimedReadEvery commands is followed at once by a read on some server.
	aimedReadEvery = 8
)

// Preemption.
const (
	// A site pauses with a probability of stutterOdds if its node stutters, or if it is one in
	// slowSites.
	stutterOdds  = 1.0 / 16
	stutterLasts = 100 * time.Millisecond
	slowSites    = 100
	// A site with fewer than rareVisits so far has better odds.
	rareVisits, rareStutterOdds = 200, 1.0 / 3
	// One in longPauses of the other pauses lasts about as long as an election.
	longPauses = 50
)

// Runs of the log alone.
const (
	logFaultsLast = 10 * time.Second
	// queueBytes scales down consensus.Config.QueueBytes, so that runs can exceed it.
	queueBytes = 128 << 10
	// largeCommandBytes exceeds a block of a log file.
	largeCommandBytes = 40_000
	// A burst is longer than the smallest snapshot interval.
	burstCommands = 60
	pipelineEvery = 500 * time.Microsecond
	// One in observerRuns runs deposes a leader together with an observer. These have no trial.
	observerRuns = 2 * trialRuns
	// One in trialRuns runs ends with a trial, and the rest with a brief one.
	trialRuns            = 2
	trialSnapshotEntries = 40
	trialDelay           = time.Millisecond
	// offerTrialDelay makes read rounds overlap. Each member then begins a read about every
	// steadyReadEvery.
	offerTrialDelay = 4 * time.Millisecond
	steadyReadEvery = 15 * time.Millisecond
	// bulkCommandBytes is more than a leader makes offers behind.
	bulkCommandBytes = 100_000
)

// Runs of whole servers.
const (
	// serverFaultsLast ends the faults if they keep the workload from finishing.
	serverFaultsLast = 18 * time.Second
	sessionTimeout   = 4 * time.Second
	// thinkMean is a client's pause between operations, and restMean the length of its rare long
	// pauses, which can span an exile.
	thinkMean = 200 * time.Millisecond
	restMean  = 3 * sessionTimeout
	// One in lockRuns runs uses locks and an election. Each use costs lockShare operations.
	lockRuns  = 5
	lockShare = 5
	// In one of denseRuns runs, clients are denseTimes as fast and one server is late throughout,
	// so that much happens during its read barriers.
	denseRuns  = 2
	denseTimes = 8
	// callWithin bounds a call of the clients that are not in the history. Their sessions last about
	// sessionLasts, and their watches about watchLasts.
	callWithin   = 2 * time.Second
	sessionLasts = 1500 * time.Millisecond
	watchLasts   = 1500 * time.Millisecond
	// shortTTLMax is the longest TTL of a node that is meant to expire.
	shortTTLMax = 3 * time.Second
	backupEvery = 2 * time.Second
	// shortHistoryAge is shorter than most faults, so that watches resume from before the history.
	shortHistoryAge = 500 * time.Millisecond
	// mirrorLasts is about how long a standby follows its source under faults.
	mirrorLasts = 5 * time.Second
	// One in switchRuns runs has switch-overs under faults for switchesLast.
	switchRuns   = 2
	switchesLast = 12 * time.Second
	// In one of aheadRuns runs, the source's zxids are ahead of the clock.
	aheadRuns = 5
	// zooKeeperClients is the most that a run has.
	zooKeeperClients = 2
	// sessionOverWithin bounds the expiry of a silent session while a majority works: the lease of
	// a server that died with it, twice the clock's default slack, the timeout, and an election.
	sessionOverWithin = (session.LeaseMS+2*session.MaxStepMS)*time.Millisecond + sessionTimeout + time.Second
	// emptyWithin bounds the life of abandoned sessions after the faults.
	emptyWithin = sessionOverWithin + 2*time.Second
	// While standstillSessions or more are detached, the leader may stop the cluster clock until
	// standstillMax after the last one has returned.
	standstillSessions, standstillMax = 20, 40 * time.Second
	// checkWithin bounds, in real time, the search for a linear order. It usually takes
	// milliseconds.
	checkWithin = time.Minute
)

// Runs in which followers catch up.
const (
	catchUpRounds          = 3
	catchUpSnapshotEntries = 20
	// In each round, etcd clients open catchUpStreams watch streams and make catchUpRequests requests
	// before the follower is cut off, and as many while it is.
	catchUpStreams, catchUpRequests = 4, 10
	// abandonedTimeout is the timeout of the sessions that are left to expire.
	abandonedTimeout = time.Second
	// historyChangesMin is how many small changes fit into the scaled history and its snapshots.
	historyChangesMin = 20
)

// Runs that time expiries.
const (
	// A pause of stallMin between commits on slow disks is a stall. It may extend a TTL by what
	// exceeds usualPause, and at most by stallLossMax.
	usualPause, stallMin, stallLossMax = time.Second, 2 * time.Second, 2600 * time.Millisecond
	// Snapshots and new log files stall slow disks. With these sizes that happens every few minutes:
	// less often than in the other runs, but far more often than in production.
	expirySnapshotEntries, expiryLogFileBytes = 1000, 256 << 10
	// shippedLogFileBytes is the size at which Dragonboat starts a new log file.
	shippedLogFileBytes = 64 << 20
	// adaptWithin is how long servers get to adapt to slow commits.
	adaptWithin = 15 * time.Second
	// expirySessions are abandoned together. Each may need a step of its own, every expiryStepEvery.
	expirySessions  = 5
	expiryStepEvery = 100 * time.Millisecond
	expiryTimeout   = 10 * time.Second
	expiryRenewals  = 5
	// inheritedTTL is long enough to show a clock that loses one commit per step.
	inheritedTTL       = 30 * time.Second
	tombstoneRetention = 10*time.Minute + 4*time.Second // padded with the largest slack
	longTTLLateMax     = 5 * time.Second
)

// Checks.
const (
	// healthyWithin bounds each step of the recovery after the faults. Faults can raise the
	// election timeout to 5 s, and a campaign starts after up to twice that.
	healthyWithin = 30 * time.Second
	runMax        = 5 * time.Minute
	pollEvery     = 50 * time.Millisecond
	violationsMax = 3
	// replaySnapshots is how many snapshots the replay at the end of a run goes through.
	replaySnapshots = 25
	// lingerMax is how long a goroutine may outlive its server or client before it counts as a leak.
	lingerMax = 3 * time.Second
	// traceBytes is how much of a message or command the text of a trace shows.
	traceBytes = 1 << 10
)
