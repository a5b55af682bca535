//go:build deterministic

package simulation

// campaignRuns is the least -simulation.runs at which a test fails unless its runs have met each of
// its situations. A count of zero means that a check or a guard is no longer exercised. Each of
// these occurs in several of any 40 seeds; aim a fault at one that does not.
const campaignRuns = 40

var logSituations = []string{
	"writes", "reads", "aimed reads", "preemptions", "sync failed", "log file full", "follower window full",
	"read on a deposed leader", "read on a deposed leader's observer",
	"read on a new leader", "read falls back to ReadIndex", "read rounds overlap",
	"snapshot loaded", "snapshot written behind the state",
	"exits as removed", "leader's own removal acknowledged", "refuses to start", "unsafe removal refused", "removal repeated",
	"member moved", "trial: rollback within a boot", "trial: rollback of a leader", "unconfirmed removal repeated",
	"founder loses its data",
	"follower commits an offer", "read query behind an offer", "ReadIndex behind an offer", "observer's read behind an offer",
	"offered entry lost", "leader loses power after an offer", "follower loses power after an offer",
	"acknowledgement of an offer lost", "membership change under offers", "read beside bulk data",
	"steady reads behind offers", "idle log ends before a lost offer", "leader returns after a lost offer",
	"leader deposed behind its offer", "term ends before an offer", "offers resume after five voters", "rollback of an offer",
	"older entry acknowledged under an offer", "read beside a lagging follower", "read beside a returning follower",
}

var serverSituations = []string{
	"operations", "watch events", "lock uses", "ZooKeeper operations", "aimed reads", "backups", "snapshot loaded while serving",
	"commands duplicated", "late commands", "reply replayed", "late attach", "late expiry", "late clock step", "session window full", "request without a lease",
	"attached session expired", "detached session expired", "detached session reattached", "TTL expired", "wrong password rejected",
	"late attach of a detached session", "keyed write replayed", "expired key reused", "quota exceeded",
	"etcd operations", "etcd events", "etcd watch compacted", "etcd lease expired", "etcd locks won",
	"etcd watch canceled", "etcd progress notified", "ZooKeeper multis", "ZooKeeper deletes", "increments", "stale read misses a write",
	"quiet subtree resumed", "subtree resumed at the history's start", "one-shot event postponed", "result held behind events",
	"backlog spilled",
	"recovered from a survivor", "survivor has writes past its commit index", "former member refused",
	"write beyond the window", "past subtree listed", "subtree operations", "etcd progress on request",
	"etcd RangeRequest", "etcd PutRequest", "etcd DeleteRangeRequest", "etcd TxnRequest", "etcd CompactionRequest",
	"etcd LeaseGrantRequest", "etcd LeaseRevokeRequest", "etcd LeaseKeepAliveRequest", "etcd LeaseTimeToLiveRequest", "etcd LeaseLeasesRequest",
	"etcd Lock", "etcd Unlock", "etcd Campaign", "etcd Proclaim", "etcd Resign", "etcd Leader", "etcd Observe",
}

var largeWriteSituations = []string{
	"large writes", "payload omitted", "key repeated without its payload", "large write reuses a key",
	"large entry outlasts its leader", "operations", "large native write abandoned", "large etcd write abandoned",
	"upload joined", "join without its upload", "upload resumed", "upload restored from a snapshot",
}

var raiseSituations = []string{
	"raised under faults", "jobs finished", "job de-duplicated", "job delivered again",
	"queue paused", "permits held", "quota filled", "job error evicted", "tokens taken",
	"result not stored", "result of a later attempt", "progress seen", "running job aborted",
	"key ended before the raise", "key kept by a waiting job", "parent deleted before the raise", "parent kept",
}

var catchUpSituations = []string{
	"session outlasts a snapshot", "watch fired by a snapshot", "watch gap", "etcd watch compacted",
	"write applied in a snapshot", "session abandoned in a snapshot", "read before a write in a snapshot",
	"watch resumed across a snapshot", "transaction's events torn", "quiet watch outlasts a snapshot",
	"reads overlap on a connection", "late response extends a session", "applied write looked up after expiry",
	"session moved after an unseen write", "read behind a pending write", "detached session's write looked up",
	"read on a freed tree", "write outlasts a renewal", "session outlasts an outage", "shared session's write lost",
	"writes abandoned in a partition", "lease outlasts an election", "history read from a snapshot", "start of a loaded history",
}

var standbySituations = []string{
	"job IDs", "tokens taken", "buckets inherited", "complete standby states", "standby resynchronized", "mirror batch overtaken", "etcd write to a standby",
	"promotion behind the source", "promotion in steps", "incomplete standby not promoted", "restored",
	"watch resumed across a break", "keyed retry stopped after a failover", "zxids ahead of the clock",
	"complete states in a chain", "watch interrupted by a promotion", "mirror forgotten", "restored cluster's joiner rolled back",
	"past version unreadable", "switch-over", "switch-over undone", "switch-over left unfinished", "holder evicted",
}
