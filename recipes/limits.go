package recipes

import "time"

const (
	// withdrawGrace is how long a canceled call waits for its node to be deleted, which takes
	// milliseconds while connected. After that the deletion continues in the background until a
	// server is reached or the session ends.
	withdrawGrace = 500 * time.Millisecond

	// removalPauseMax is the longest delay between attempts to delete a node, if the service rejects
	// them. It bounds how long the node blocks others once the cause is gone.
	removalPauseMax = 5 * time.Second

	// exportRetryPause is the delay between delete attempts while the client is being exported.
	exportRetryPause = 50 * time.Millisecond

	// linePage is the number of names that one read of a wait queue returns. Other libraries' names
	// do not sort by sequence number and must all be read, so the page size grows up to linePageMax
	// while a listing finds such names.
	linePage    = 32
	linePageMax = 1 << 12

	// wakeMin is the minimum number of waiters worth waking with an extra write; see [wake]. A
	// single waiter needs no such write, because it wakes when its predecessor leaves the wait
	// queue.
	wakeMin = 2

	// backoffFactor is how much each conflict lengthens the delay before a retry, up to backoffMax.
	// backoffMax is long enough to spread out a few thousand writers if a round trip takes a
	// millisecond.
	backoffFactor = 4
	backoffMax    = 5 * time.Second

	// Cache

	// cacheNodesMax is the default for [WithMaxNodes]. With 100-byte values that many nodes take
	// half a gigabyte, which is unlikely to be intended.
	cacheNodesMax = 1 << 20

	// publishEvery is the number of events a cache applies between views during a burst. A view
	// shares its B-tree with the cache, so after each view the first change to a node copies a few
	// 500-byte B-tree nodes. That cost is small when amortized over this many events.
	publishEvery = 256

	// relistPause is the initial delay before a cache or observation lists its tree again after
	// falling behind or losing its session. It doubles up to relistPauseMax, because listing a
	// large tree is the most expensive read and many processes may do it at once.
	relistPause    = 50 * time.Millisecond
	relistPauseMax = 10 * time.Second

	// changesBuffer is how many changes fit in the channel of [Changes].
	changesBuffer = 16

	// changesWaitingMax limits the cache changes queued for one reader. Beyond this limit,
	// restarting the reader from a Reset is cheaper than delivering every change.
	changesWaitingMax = 4096
)

// Config
const (
	// historyDefault is the default for [WithHistory]. It covers a few weeks of manual changes.
	historyDefault = 50

	// historyMax is the upper limit for [WithHistory]. Every config read lists the version names,
	// which take 14 KB at this limit.
	historyMax = 1000

	// pruneMax limits the old versions deleted by one Set. A transaction allows 1000 operations.
	pruneMax = 100

	// takeoverBytesMax limits the combined size, in bytes, of the values in one Set transaction.
	// Set normally saves a value that was written directly to the node as a version, but skips that
	// if the total would exceed this limit. Requests are limited to 2 MiB, and a large old value
	// must not prevent writing a new one.
	takeoverBytesMax = 3 << 19

	// rereadPause is the delay before retrying a rejected read. A few requests per second are
	// harmless even during an election or overload.
	rereadPause = 200 * time.Millisecond
)

// FenceGate
const (
	// gateResourcesMax limits the resources a [MemoryGate] tracks, to about 10 MB with 50-byte
	// names.
	gateResourcesMax = 1 << 16
)

// Queue
const (
	// queuePageMin is the minimum size of the second page of items that a consumer reads. The first
	// page suffices unless the server lists nodes that are not ready items. Each further page is
	// larger, up to queuePageMax.
	queuePageMin = 16
	queuePageMax = 1 << 12

	// queueTicketAttempts is how many times a consumer tries for the item assigned to its ticket
	// before it claims the first free item instead. With backoff, these attempts last as long as a
	// few dozen round trips.
	queueTicketAttempts = 4

	// queuePollInterval is how often waiting consumers poll for items, at the cost of one local
	// read each. Only the first waiting consumer watches the items, so this interval bounds how
	// long an item waits if that consumer has died.
	queuePollInterval = time.Second

	// queuePollers is how many of a session's waiting consumers poll each queue.
	queuePollers = 8

	// stopTimeoutDefault is below 30 s because Kubernetes kills a process 30 s after asking it to
	// stop.
	stopTimeoutDefault = 25 * time.Second

	// keyKeepDefault is the default for [Key]. It matches Amazon SQS, and covers a producer's retries.
	keyKeepDefault = 5 * time.Minute

	// gatherWait is how long a worker lets a new batch of jobs run before its next exchange, unless
	// they all finish. Otherwise the first short job to finish would split each batch.
	gatherWait = time.Millisecond

	// claimWatchDelay is how long a worker's job runs before the worker watches its claim for
	// deletion by an operator. Short jobs thus save a request and an event. The expiry of the
	// session is detected without that watch.
	claimWatchDelay = 25 * time.Millisecond

	// scheduleRunsMax limits the schedules that one take runs before it claims an item.
	scheduleRunsMax = 16

	// scheduleRecheck is the longest a consumer sleeps for a schedule, in case its clock is set.
	scheduleRecheck = time.Minute

	// The pause after a schedule's item was rejected doubles from schedulePauseMin to schedulePauseMax.
	schedulePauseMin = time.Second
	schedulePauseMax = 30 * time.Second

	// scheduleOverdue is how late a schedule must be to count as overdue.
	scheduleOverdue = time.Minute

	// workerPause keeps a worker from spinning if it cannot take a job, or cannot delay one.
	workerPause = time.Second

	// suspectPause is the longest a worker stops taking jobs while it runs a job that may have
	// crashed an earlier worker.
	suspectPause = 10 * time.Second
)

// DoubleBarrier, TwoPhase
const (
	// barrierMembersMax is the member limit of a [DoubleBarrier]. A transaction allows 1000
	// operations, and starting a generation takes one per member plus one.
	barrierMembersMax = 999

	// participantsMax is the participant limit of a [TwoPhase]. The commit checks every vote and
	// writes the decision in one transaction, which allows 1000 operations.
	participantsMax = 990

	// decisionPollInterval is how often a [TwoPhase] rereads a node that it cannot watch.
	decisionPollInterval = time.Second
)

// Partitioner
const (
	// partitionRetry is the delay before a member retries a rejected read or lock. The usual
	// causes, such as too many ephemeral nodes, do not clear within milliseconds.
	partitionRetry = 500 * time.Millisecond
)

// Once
const (
	// rememberMax is the longest a [Once] can retain a result: the maximum node TTL, 34 years.
	rememberMax = (1<<40 - 1) * time.Millisecond

	// storeRetryPause is the delay between attempts to store a result that was rejected by a quota,
	// a full cluster or throttling. storeWaitMax is how long [Once.Do] waits for those attempts
	// before it returns the error. It is longer than a burst of load lasts.
	storeRetryPause = time.Second
	storeWaitMax    = 10 * time.Second
)

// Explain
const (
	// explainMax limits the nodes listed for an explanation. It exceeds any practical number of
	// waiters.
	explainMax = 10_000

	// limitBytes is the maximum size of a semaphore node's data, the permit count in decimal.
	limitBytes = 32
)

// Lease
const (
	// leaseMarginDivisor allows for clock drift: the holder gives up a lease 1/8 of its duration
	// before the service does. Package session uses the same margin and explains it.
	leaseMarginDivisor = 8

	// leaseLookEvery bounds how late a lease's expiry is noticed after a system suspend.
	leaseLookEvery = time.Second
)

// Counter, Sequencer, RateLimiter
const (
	// counterConflictsMax is the number of conflicts after which a process joins a [Counter]'s wait
	// queue. An occasional collision resolves in fewer attempts. Joining earlier would be wasteful,
	// because queuing costs each process a write and a wakeup.
	counterConflictsMax = 3

	// counterTurnMax is how long a process waits in a [Counter]'s queue before assuming that its
	// predecessor is stuck and writing out of turn. It allows for 16 queued processes, even on a
	// slow disk.
	counterTurnMax = time.Second

	// rangesMax limits the numbers a [Sequencer] allocates in ranges. The numbers issued singly are
	// counted by a node's version, which stays below a quarter of rangesMax for many years. The sum
	// of the two counts therefore fits in an int64.
	rangesMax = 1 << 62

	// rangeIncrMax is the largest range reserved with a server-side increment, which cannot enforce
	// rangesMax. At this size, concurrent increments cannot overshoot rangesMax far enough to
	// overflow.
	rangeIncrMax = 1 << 32

	// bucketPauseMax is the longest a waiting process goes without rereading the bucket. In the
	// meantime, other processes may have refunded tokens or changed the limit.
	bucketPauseMax = 10 * time.Second
)
