// Package session implements session semantics: the replicated session table, each server's view of
// its attached sessions, and the client's bound on how long it may rely on its session.
//
//	   client                       server                            log, the same on every replica
//	┌──────────┐   requests   ┌──────────────────┐   Beat, Expire   ┌──────────────────────────────────┐
//	│  Belief  │ ───────────► │       Host       │ ───────────────► │              Table               │
//	│          │ ◄─────────── │                  │ ◄─────────────── │ sessions · leases · cluster clock│
//	└──────────┘   replies    └──────────────────┘  applied effects └──────────────────────────────────┘
//	 first sent +              lease covered, heard                  sequence rule, deadlines
//	 timeout - margin          within the timeout
//
// # Rules
//
// Sequence rule. A session numbers its writes 1, 2, 3…, and a write is applied only if its number
// immediately follows the last one. A lower number gets the recorded reply, and a higher one is
// rejected. Any server may therefore repropose a write at any time, and each write is still applied
// once and in order. See [Table.Admit].
//
// Clock rule. Only [Table.Advance] moves the cluster clock. A server proposes to advance the clock
// from its current value, by the time that has elapsed on the server's monotonic clock and that no
// earlier Advance has added. Measured from any commit, the cluster clock gains at most the real
// elapsed time plus [Table.Slack]; see package server/internal/timekeeper. The cluster clock stops
// while nothing can commit, so an outage does not expire sessions.
//
// Server-lease rule. Heartbeats are not logged. Instead, each session is attached to one server,
// which renews its own lease in the log with a [Beat]. The server replies to its sessions only
// while its lease is covered ([Host.Covered]): less than one lease duration has passed since it
// proposed the newest Beat that it has seen applied. The server also tracks how long each session
// has been idle, and proposes the expiry of those that time out. When the server's lease ends on
// the cluster clock, or the server restarts, its sessions are detached and given a deadline. Until
// that deadline they can attach to any server.
//
// # Why no client relies on an expired session
//
// Let e be the time at which a session's expiry commits, T its timeout, and s the time at which the
// client first sent the newest request that got a reply on its current connection. The client
// relies on the session until s + T - margin. The server received that request at some h ≥ s, while
// the session was attached to that server through that connection. A session can expire in three
// ways:
//
//   - Its server proposes the expiry. The server does so T after it last heard from the session,
//     which was at h or later, so e ≥ h + T. The server does not reply to requests that arrive
//     after the proposal, so s cannot increase.
//   - Its server's lease ends. At h the lease was covered: the newest applied Beat had been
//     proposed less than one lease duration earlier, so it had also committed less than one lease
//     duration earlier. On the cluster clock, the lease ends one lease duration plus the slack
//     after that commit. The slack is needed because a later Advance may add time that elapsed
//     before the commit. The lease therefore ends after h, and the session's deadline is T after
//     the end of the lease.
//   - Its server restarts. The old process has exited before the new process's first Beat commits,
//     so h precedes that commit. The session's deadline is T plus the slack after the commit, where
//     the slack again covers time that elapsed before it.
//
// After a session moves to another server, the old server may keep replying until it learns of the
// move. The client ignores those replies, because it counts only replies on its newest connection.
// The client also numbers its attach attempts, so that a delayed attempt cannot move the session
// back to the old server.
//
// The margin is 1/[ClockMarginDivisor] of the session timeout or lease duration, and allows for
// clock drift. The tests run a randomized model built from this package's types and show that each
// rule is necessary.
//
// [Table.Kill] is an operator tool that bypasses these rules. It ends a session immediately,
// although the client may rely on it for up to its timeout. Only fencing protects against that
// client's actions in the meantime.
//
// # Tombstones
//
// After a connection breaks, a client resends its outstanding writes and receives the recorded
// replies. That is impossible once the session has ended, so the table keeps a tombstone, a
// [Tombstone], with the last write's number and the unacknowledged replies. Given the session's
// secret, another session can call [Table.Outcomes] to learn whether a write was applied and get
// its reply. Writes numbered after the tombstone's last write will never be applied. A session that
// closes itself leaves a tombstone only if it has unacknowledged replies other than the reply to
// the close.
//
// Tombstones are replicated and included in the digest and in snapshots. They are retained for
// [TombstoneKeepMS] on the cluster clock, subject to [TombstonesMax] and [TombstoneBytesMax], and
// the oldest are evicted first. Tombstones charged to a [Ledger] account are bounded by the ledger
// instead. Servers do not advance the cluster clock merely to expire tombstones, so an idle cluster
// retains them for longer in real time.
//
// # Cost
//
// Each call takes a hash lookup or O(log n) time, plus time for each session that it returns or
// ends. [Table.Advance] removes at most [ExpirePerAdvance] sessions and [TombstonesPerAdvance]
// tombstones, leaving the rest to later calls. When a lease ends, one call detaches all of that
// server's sessions, at under a microsecond each.
//
// # Concurrency
//
// The package does no locking. A Table is modified under the state's exclusive lock and read under
// its shared lock. A Host or Belief is guarded by its owner's lock. Callers pass in the time:
// [Clock] is the cluster clock, and [Mono] is the caller's monotonic clock.
//
// # Scope
//
// The package is unaware of znodes; package state deletes an ended session's ephemeral nodes. It
// uses no sockets or timers, generates no random passwords, and proposes nothing itself.
package session
