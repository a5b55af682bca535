package session

import "github.com/tidwall/btree"

// Table is the replicated state of sessions, servers and the cluster clock. Every replica makes the
// same calls in the same order and gets the same results. Create one with [NewTable] or [Restore].
type Table struct {
	clock      Clock
	sessions   map[ID]*entry
	servers    map[Server]*replica
	tombstones map[ID]*tombstone // ended sessions

	// order holds all sessions, by id.
	order *btree.BTreeG[*entry]
	// deadlines holds exactly the detached sessions, by (deadline, id).
	deadlines *btree.BTreeG[*entry]
	// leases holds exactly the servers with a live lease, by (lease end, server).
	leases *btree.BTreeG[*replica]
	// tombstonesByEnd holds all tombstones, by (end of the session, id).
	tombstonesByEnd *btree.BTreeG[*tombstone]
	// evictable holds the tombstones without a payer, in the same order.
	evictable *btree.BTreeG[*tombstone]
	// lowDisk is the number of servers with a live lease that have too little disk space or memory.
	lowDisk int

	// sum is the sum of the hashes of all sessions, servers and tombstones.
	sum uint64
	// slack is the fixed part of [Table.Slack], always MaxStepMS outside tests. It is added to
	// every lease end and session deadline. The first Advance after a deadline is set may include
	// up to this much time that elapsed before the deadline was set, so without the slack the
	// deadline could be reached early. It is a field so that a test can show that the slack is
	// needed.
	slack Clock
	// extraSlack is the variable part of [Table.Slack]. It is raised while commits are slow.
	extraSlack Clock

	replyBytes    int // total size of all sessions' unacknowledged replies
	replyBytesMax int // WindowsBytes; a field so that tests can lower it

	tombstoneBytes    int // evictable tombstones' size, for TombstoneBytesMax; not in replyBytes
	tombstoneBytesMax int // TombstoneBytesMax; a field so that tests can lower it
	tombstonesMax     int // TombstonesMax; a field so that tests can lower it

	ledger Ledger
}

// entry is one session.
type entry struct {
	id        ID
	secret    Secret
	timeoutMS int64
	name      string

	// The current or most recent attachment. attached implies that the server has a live lease for
	// this boot.
	server   Server
	boot     Boot
	attempt  Attempt
	attached bool
	deadline Clock // 0 while attached

	// Invariant: acked <= last, and the replies of (acked, last] are retained.
	last, acked Seq
	replies     replies

	hash uint64 // this session's contribution to Table.sum
}

// replica is one server.
type replica struct {
	server   Server
	boot     Boot
	beats    uint64 // number of the newest Beat of this boot
	opens    uint64 // number of the newest Open of this boot
	live     bool
	leaseEnd Clock // 0 unless live
	lowDisk  bool  // false unless live
	attached *btree.BTreeG[*entry]

	hash uint64 // this server's contribution to Table.sum
}

// NewTable returns an empty table with its clock at 0.
func NewTable() *Table {
	t := &Table{
		sessions: map[ID]*entry{}, servers: map[Server]*replica{}, tombstones: map[ID]*tombstone{}, slack: MaxStepMS,
		replyBytesMax: WindowsBytes, tombstoneBytesMax: TombstoneBytesMax, tombstonesMax: TombstonesMax, ledger: noLedger{},
	}
	t.order = ordered(byID)
	t.deadlines = ordered(func(a, b *entry) bool {
		return a.deadline < b.deadline || a.deadline == b.deadline && a.id < b.id
	})
	t.leases = ordered(func(a, b *replica) bool {
		return a.leaseEnd < b.leaseEnd || a.leaseEnd == b.leaseEnd && a.server < b.server
	})
	t.tombstonesByEnd, t.evictable = ordered(byEnd), ordered(byEnd)
	return t
}

func ordered[T any](less func(a, b T) bool) *btree.BTreeG[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

func newReplica(s Server) *replica {
	return &replica{server: s, attached: ordered(byID)}
}

func byID(a, b *entry) bool { return a.id < b.id }

func byEnd(a, b *tombstone) bool { return a.Buried < b.Buried || a.Buried == b.Buried && a.ID < b.ID }

// Clock returns the cluster clock.
func (t *Table) Clock() Clock { return t.clock }

// Len returns the number of sessions, attached and detached.
func (t *Table) Len() int { return len(t.sessions) }

// Detached returns the number of sessions that are attached to no server.
func (t *Table) Detached() int { return t.deadlines.Len() }

// Overdue reports whether expired sessions remain for the next Advance to remove; see
// [ExpirePerAdvance].
func (t *Table) Overdue() bool {
	e, ok := t.deadlines.Min()
	return ok && e.deadline <= t.clock
}

// Booted reports whether any Beat from server s has been applied.
func (t *Table) Booted(s Server) bool { return t.servers[s] != nil }

// NewestBoot returns the latest boot of s with an applied Beat, or 0 if s has never run.
func (t *Table) NewestBoot(s Server) Boot {
	if r := t.servers[s]; r != nil {
		return r.boot
	}
	return 0
}

// Live reports whether a server has a live lease.
func (t *Table) Live(s Server) bool { return t.servers[s] != nil && t.servers[s].live }

// LowDisk reports whether any server with a live lease is low on disk space or memory. Servers
// without a lease are ignored so that a dead server cannot block writes.
func (t *Table) LowDisk() bool { return t.lowDisk > 0 }

// LowDiskElsewhere is like [Table.LowDisk] but ignores the given server.
func (t *Table) LowDiskElsewhere(besides Server) bool {
	low := t.lowDisk
	if h := t.servers[besides]; h != nil && h.lowDisk {
		low--
	}
	return low > 0
}

// Info describes a session.
type Info struct {
	ID         ID
	Name       string // client-supplied; any bytes, at most NameBytesMax
	TimeoutMS  int64
	Server     Server // current or most recent server
	Boot       Boot
	Attempt    Attempt
	Attached   bool
	Deadline   Clock // expiry time unless reattached; 0 while attached
	Last       Seq   // the newest write applied
	Acked      Seq   // replies through Acked were acknowledged and discarded
	Replies    int   // number of recorded replies
	ReplyBytes int   // total size of the recorded replies
}

// Get returns the session with the given ID. It reports false if the session is unknown or has
// ended.
func (t *Table) Get(id ID) (Info, bool) {
	e := t.sessions[id]
	if e == nil {
		return Info{}, false
	}
	return e.info(), true
}

// AttemptOf returns a session's attempt number and whether the session exists. It is faster than
// [Table.Get].
func (t *Table) AttemptOf(id ID) (Attempt, bool) {
	e := t.sessions[id]
	if e == nil {
		return 0, false
	}
	return e.attempt, true
}

func (e *entry) info() Info {
	return Info{
		ID: e.id, Name: e.name, TimeoutMS: e.timeoutMS, Server: e.server, Boot: e.boot, Attempt: e.attempt, Attached: e.attached,
		Deadline: e.deadline, Last: e.last, Acked: e.acked, Replies: e.replies.count, ReplyBytes: e.replies.bytes,
	}
}

// Each calls visit for each session with an ID greater than after, in ascending order, until visit
// returns false. visit must not modify the table.
func (t *Table) Each(after ID, visit func(Info) bool) {
	t.order.Ascend(&entry{id: after}, func(e *entry) bool { return e.id == after || visit(e.info()) })
}

// AttachedTo calls visit for each session attached to boot b of server s, in ascending ID order.
// visit must not modify the table.
func (t *Table) AttachedTo(s Server, b Boot, visit func(Info)) {
	h := t.servers[s]
	if h == nil || h.boot != b {
		return
	}
	h.attached.Scan(func(e *entry) bool {
		visit(e.info())
		return true
	})
}
