package session

// Limits and intervals for the replicated table. They are constants because all replicas must make
// the same decisions.
const (
	// Window is the maximum number of unacknowledged replies per session. It lets a pipelining
	// client reach 100,000 writes per second with a 10 ms round trip. The handshake announces it.
	Window = 1024

	// WindowBytes is the total size of a session's unacknowledged replies at which its writes are
	// rejected. The last reply may overshoot it.
	WindowBytes = 1 << 20

	// WindowsBytes is the total size of all sessions' unacknowledged replies at which sessions
	// holding WindowShareBytes or more have their writes rejected. Without this limit, a million
	// sessions holding WindowBytes each could consume a terabyte.
	WindowsBytes = 256 << 20

	// WindowShareBytes is the size of unacknowledged replies that each session may hold regardless
	// of other sessions.
	WindowShareBytes = 4 << 10

	// MinTimeoutMS is the shortest session timeout. It covers a leader change, about 400 ms, and a
	// few lost pings.
	MinTimeoutMS = 1_000

	// MaxTimeoutMS is the longest session timeout. A dead client's ephemeral nodes can linger that
	// long.
	MaxTimeoutMS = 600_000

	// LeaseMS is the duration of a server's lease. It spans six Beat intervals, so a lease survives
	// a leader change or a slow disk. When a server dies, its sessions take an extra LeaseMS to
	// expire.
	LeaseMS = 3_000

	// MaxStepMS is the default and minimum [Table.Slack], twice the usual Advance interval.
	MaxStepMS = 1_000

	// SlackMaxMS is the maximum [Table.Slack]. It covers two consecutive commits at the latency at
	// which servers start to lose their leases.
	SlackMaxMS = 4_000

	// ExpirePerAdvance limits the sessions removed by one Advance, because their ephemeral nodes
	// are deleted under the state lock. Later Advances remove the rest.
	ExpirePerAdvance = 1_000

	// ExpireNodes limits the ephemeral nodes deleted by one Advance or Tick, which stops expiring
	// sessions once those it has expired own this many nodes in total. Deleting that many takes
	// about 50 ms. The limit is part of feature level 12.
	ExpireNodes = 5_000

	// SessionsMax is the maximum number of sessions in a cluster. Each takes 240 bytes plus its
	// name, and another 512 bytes after its first write.
	SessionsMax = 1 << 20

	// NameBytesMax is the length, in bytes, to which session names are truncated. It fits a program
	// name, host name and process ID.
	NameBytesMax = 128

	// TombstoneKeepMS is how long a tombstone is retained on the cluster clock. It gives a client
	// time to notice that its session has expired and open a new one.
	TombstoneKeepMS = 10 * 60 * 1000

	// TombstonesMax is the maximum number of tombstones, which take 200 bytes each. It allows for 100
	// expiries per second over TombstoneKeepMS. The oldest are evicted first.
	TombstonesMax = 1 << 16

	// TombstoneBytesMax is the maximum total size of the replies in all tombstones, counting 48 bytes
	// of overhead per reply. The oldest tombstones are evicted first. It is separate from
	// WindowsBytes.
	TombstoneBytesMax = 64 << 20

	// TombstonesPerAdvance limits the old tombstones removed by one Advance. It exceeds
	// ExpirePerAdvance so that removal outpaces creation.
	TombstonesPerAdvance = 2 * ExpirePerAdvance

	// ServersMax is the maximum number of servers over a cluster's lifetime. Their 210-byte records
	// are never removed, because the record is how the cluster detects a server that starts with an
	// empty disk under an ID that has been used before.
	ServersMax = 1 << 16

	// ClockMax is the maximum cluster clock value, in milliseconds. It is 146 million years and
	// leaves headroom for adding a timeout.
	ClockMax Clock = 1 << 62
)

// Limits and intervals local to one server or client.
const (
	// BeatEveryMS is the interval between a server's Beats while it has sessions.
	BeatEveryMS = 500

	// StallMS is the gap between ticks above which a server assumes that it was paused and has
	// unread client requests. It is half of MinTimeoutMS.
	StallMS = 500

	// ExpirePerTick limits the expiries proposed at once, which bounds the size of the log entry.
	ExpirePerTick = 1_000

	// ClockMarginDivisor sets the clock drift margin. Two intervals must end before their
	// counterparts on another machine's clock: the time for which a client relies on its session
	// ([Belief]), and the time for which a server relies on its lease ([Host.Covered]). Both are
	// shortened by 1/8, which is safe as long as the fastest clock runs at most 8/7 as fast as the
	// slowest. Crystals differ by less than 1/5,000, but time daemons also slew the monotonic clock
	// to correct an offset: ntpd by 1/2,000, and chrony by up to 1/12 by default, a ratio of 12/11.
	// A margin of 1/8 covers that ratio plus rounding to milliseconds. At the shortest timeout the
	// margin is 125 ms, of which rounding uses at most 3 ms.
	ClockMarginDivisor = 8

	// beatsRemembered is the number of Beat proposal times that a server keeps. A server normally
	// proposes six Beats per lease duration; the remaining slots allow for Beats proposed in
	// addition to those.
	beatsRemembered = 16

	// marksMax is the number of send times that a client keeps. The times are at least 1/marksMax
	// of the session timeout apart, so a full set spans a whole timeout. The oldest is therefore
	// dropped only when a response to its request could no longer extend [Belief.ValidUntil].
	marksMax = 128

	// tombstoneReplyBytes is the overhead per reply, in a tombstone or a session: a 24-byte slice
	// header plus allocator rounding.
	tombstoneReplyBytes = 48

	// tombstoneOverheadBytes is the memory of a tombstone without its replies.
	tombstoneOverheadBytes = 256

	// ringKeep is the number of 32-byte reply slots that a session may retain once all replies are
	// acknowledged. A client with 64 writes in flight would otherwise reallocate them in every
	// batch.
	ringKeep = 128
)

// shortened returns an interval minus the clock drift margin.
func shortened(intervalMS int64) Mono { return Mono(intervalMS - intervalMS/ClockMarginDivisor) }
