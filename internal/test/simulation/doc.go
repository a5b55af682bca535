// Package simulation runs whole clusters in one synctest bubble: the shipped log, transport and
// store, on simulated machines, under faults that a seed chooses.
//
//	clients ──▶ network ──▶ server ┐                ┌─▶ simdisk: delays, errors, power loss
//	   │                           ├─ consensus.Log ┤         │ synced records
//	   ▼                   replica ┘       │        └─▶ network ──▶ raftcheck
//	models ◀──── truth ◀─── ledger ◀───────┘ commands    messages
//
// [RunServers] runs servers with Go, ZooKeeper and etcd clients. [RunLog] replaces them with a
// minimal replica, which leaves more time for Raft. In both, a nemesis overlaps faults while an
// operator adds, promotes and removes members. [RunStandby] runs two clusters with a mirror between
// them, a standby of the standby, a cluster that is restored from a backup, and switch-overs.
// [RunCatchUp] makes followers load snapshots while their clients stay connected, and then cuts off
// clients until their sessions expire. [RunExpiry] and [RunLongTTL] time each kind of expiry with slow
// links and disks. [RunHalfFailure] keeps one server or connection half broken, and
// [RunLargeWrites] narrows all links, and adds clients whose large writes are interrupted and resent.
// Some of its runs begin with an observer, and with callers that give up beside a narrow link.
// [RunRaise] and [RunStandbyRaise] raise the feature level under faults, beside the recipes that it
// changes or beside a mirror.
//
// The faults include power loss, failing fsyncs, partitions, clock drift and preemption. Clusters
// start with one to five voters. TestHistories runs 75% of its seeds at the newest feature level,
// raises the level under faults in 20%, and stays at the previous one in 5%. TestStandby,
// TestCatchUp and TestLargeWrites run half as many seeds, TestRaise a fifth, and TestStandbyRaise,
// TestSharedSession and TestExpiry a tenth.
//
// # Running
//
// make simulate needs Linux, and is fastest with TMPDIR on tmpfs. TESTS selects TestLog (the log
// alone), TestHistories (servers and clients), TestCatchUp, TestStandby, TestSharedSession, TestHalfFailures,
// TestLargeWrites, TestRaise, TestStandbyRaise, TestExpiry (time bounds), or for a TTL of one hour
// TestLongTTLOnSlowLinks, TestLongTTLOnSlowDisks and TestLongTTLWithStalls.
// A campaign of 40 or more seeds also requires the situations in situations_test.go.
//
// A seed reproduces its trace at the same commit:
//
//	make simulate TESTS=TestLog SEED=19 RUNS=1 FLAGS=-simulation.verbose
//
// # Checks
//
// Violations start with the name of a rule. Package raftcheck defines R1 to R10, package workload
// F1 to F10, and package history most properties that start with P. The truth runs the service's own
// state machine, so it only tells the following models what was decided, and when:
//
//	P9  All replicas apply the same commands and reach the same state, also through snapshots.
//	P12 A healthy cluster makes progress.
//	T1  Copying, moving or deleting a subtree affects exactly its nodes.
//	V1  Voters change as the operator has asked, and a removal leaves a running majority.
//	V2  A member refuses to start on lost or outdated data, or at its former address.
//	S1  Late commands have no effect, and attaching needs a lease and the password.
//	S2  From any moment on, the cluster clock gains at most its slack on the servers' clocks.
//	    A server's lease lasts its time.
//	S3  A session lasts for its timeout after its last request, and after it was detached.
//	    Time without a quorum does not count.
//	S4  A server responds only while its lease covers the request, less the margin for drift.
//	S5  A TTL node or an etcd lease lasts for its TTL.
//	S6  A client counts its session's validity from a request that has arrived.
//	S7  The outcome of a write without a response can be looked up after its session has expired.
//	    Until then it is not reported as lost.
//	S8  A server that has caught up serves neither a killed session nor a revoked login.
//	S9  An etcd lease lasts for its TTL after an election.
//	U1  Sessions of any size, TTL nodes, etcd leases, containers, idempotency keys and tombstones
//	    expire within their bounds.
//	U2  A client that renews on time loses nothing.
//	U3  No call fails within the supported range of links and disks.
//	H1  A history from a snapshot has the recent changes, and yields the original stats and data.
//	A1  A write that has failed on a partitioned server does not apply when that server returns.
//	A2  No server sends a large write whose caller has given up after waiting (rule C-4).
//	A3  A voter's large write does not wait for an observer's narrow link.
//	W1  A native connection carries an event before any response that reflects its change.
//	K1  A write with an idempotency key is applied once while the key is retained.
//	K2  Its repetitions get the first result.
//	Q1  Data stays within its quota, and coordination within the headroom. The usage is exact.
//	E1  Each change of etcd's keys is an expiry, or the effect of a request that has no other.
//	    A server repeats a lease renewal only if a snapshot has hidden its result.
//	E2  Each response to an etcd request is the model's at the revision in its header.
//	E3  An etcd watch reports exactly the model's events, until it is canceled or compacted.
//	E4  The oldest contender holds an etcd lock or leads an election.
//	E5  The revision in etcd's headers is that of the latest change of a key, and never decreases.
//	J1  No two jobs get the same ID, also across elections, restores, promotions and switch-overs.
//	J2  A rate limit holds across elections and switch-overs. A restored or promoted cluster refills
//	    a bucket for the time that has passed.
//	B1  A backup is a state of its cluster from no earlier than its request.
//	B2  A restored cluster has the backup's durable nodes and leased keys, a new identity and higher zxids.
//	B3  A cluster that is recovered from one member has every write that this member has synced,
//	    and higher zxids. The other members exit.
//	M1  A standby equals its source as of its checkpoint, also at the end of a chain.
//	M2  Its reported lag is an upper bound.
//	M3  Only a complete standby is promoted, and no mirror or client changes it meanwhile.
//	M4  Its zxids and sequence numbers then exceed the source's.
//	M5  It catches up after the faults, also when its source has filled a quota that both have.
//	M6  It follows neither its own standby nor another source, and replaces data only on request.
//	M7  No guard from before a promotion holds, nor one on a restored lease or a recreated node.
//	M8  No watch or listing continues across a promotion, a restore or the start of a mirror.
//	M9  A keyed write that a promoted standby holds is not applied again, and one that a fail-back has
//	    discarded is not acknowledged.
//	M10 A switch-over loses no write, keeps versions and counters, and can always be finished. At most
//	    one site is writable, and a lock has at most one holder.
//
// After the faults, every member must serve, removed servers must exit, and a member must be able
// to join and leave. No goroutine may be left. A run of servers ends with a lost quorum and B3. A
// run of the log may end with a trial of V2 or of one of these rules:
//
//	L1  A leadership transfer under load pauses writes for less than five round trips.
//	L2  A leader with a slow disk hands over.
//	L3  A slow member outside the quorum delays no write, and its backlog is bounded.
//	L4  A follower or a new member catches up if its link is faster than the writes.
//	L5  A server with a steady lag becomes ready.
//	L6  A read does not wait for the transfer of a large command.
//
// RunHalfFailure checks two more:
//
//	L7  Writes resume within seconds if a healthy majority is connected, and then keep flowing.
//	L8  A leader stays if it is only slow, or if no other server can be elected.
//
// # Offers
//
// A broken offer rule rarely causes a stale read or a lost write, so the checks do not wait for one.
// R9 checks each offer, and each commit that a follower derives from one. In runs of the log, R10
// checks each barrier and membership read against all that was offered before it began.
//
// A quarter of those runs end with trials on three voters and an observer:
//
//   - Every member reads steadily while the leader's offers stay ahead of its commit index.
//   - Offered entries are lost. The next leader's log is shorter and idle, and then the former leader
//     returns.
//   - A leader is deposed while reads wait for its offer, or between a sync and the offer.
//   - A follower acknowledges an earlier term's snapshot while it holds an offer.
//   - The transfer of a large command stalls for one follower or for all, or one follower is down meanwhile.
//   - The voters go from three to five and back under load, or a leader's disk is rolled back to
//     before an offer.
//
// # Situations
//
// A check proves nothing about a branch that is never taken. Runs therefore count the rare
// situations that safety depends on, some through probes that package overlay adds to the product,
// and a campaign fails if one of them never occurs. Faults and reads are aimed at those moments.
//
// # Determinism
//
// Runs need the build tag "deterministic" and the overlay of that name (see package overlay). The
// seed then determines everything, provided that each run has a fresh process. [Result].Trace shows
// that, and the second run of a seed moves its heap to show that addresses do not matter.
//
// The goroutines of a server form a simulated process, which can be paused and killed, and which a
// panic ends. Under faults, the seed preempts them before locks, atomics and channel operations in
// the server and Dragonboat. All other code runs until it blocks, so this package needs no locks.
//
// # Limits
//
// Computation takes no time. There is no TLS, no full disk and no mix of releases; package chaos and
// the upgrade tests cover those. All clients share one correct clock. The overlay scales down size
// limits, so a run says nothing about the shipped values.
//
//   - There are no namespace logins and no HTTP gateway, and clients are not preempted. They are
//     anonymous, apart from one administrator and one revoked user.
//   - Users change, members move and disks are rolled back only outside the random faults.
//   - Except in H1, a watch gap or a compaction error is accepted even if the server has the history.
//   - No client provokes the admission rules for mixed locks, for children of etcd keys, and
//     for roles that name etcd keys. Package admission has random tests of the first and the last.
//   - No server reaches its memory limit. Other tests cover that.
package simulation
