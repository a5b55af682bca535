// Package simulation runs whole clusters in one synctest bubble: the shipped log, transport and
// store, on simulated machines, under faults that a seed chooses.
//
//	clients ──▶ network ──▶ server ┐                ┌─▶ simdisk: delays, errors, power loss
//	   │                           ├─ consensus.Log ┤         │ synced records
//	   ▼                   replica ┘       │        └─▶ network ──▶ raftcheck
//	history ◀─── truth ◀─── ledger ◀───────┘ commands    messages
//
// [RunServers] runs servers with Go and ZooKeeper clients and recipes. [RunLog] replaces them with a
// minimal replica, which leaves more time for Raft. In both, a nemesis overlaps faults while an
// operator adds, promotes and removes members.
//
// # Checks
//
// Violations start with the name of a rule. Package raftcheck defines R1 to R6, and package history
// the properties that start with P. After the faults, every member must serve, removed servers must
// exit, and a member must be able to join and leave. No goroutine may be left. A run of the log may
// end with a trial of one of these rules:
//
//	L1  A leadership transfer under load pauses writes for less than five round trips.
//	L2  A leader with a slow disk hands over.
//	L3  A slow member outside the quorum delays no write, and its backlog is bounded.
//	L4  A follower catches up if its link is faster than the writes.
//	L5  A server with a steady lag becomes ready.
//
// # Determinism
//
// Runs need the build tag "deterministic" and the overlay of that name (see package overlay). The
// seed then determines everything, provided that each run has a fresh process. [Result].Trace shows
// that.
//
// A goroutine runs until it blocks, so this package needs no locks. The goroutines of a server form
// a simulated process, which can be paused and killed, and which a panic ends.
//
// # Limits
//
// Computation takes no time. There is no TLS, no full disk and no mix of releases; package chaos and
// the upgrade tests cover those. All clients share one correct clock.
package simulation
