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
// Clock rule. Only [Table.Advance] moves the cluster clock. A server proposes a step from the
// clock's current value, by time that has elapsed on its monotonic clock and is not counted yet.
// From any commit on, the cluster clock gains at most the elapsed time plus [Table.Slack]; see
// package server/internal/timekeeper. It stops while nothing can commit, so an outage does not
// expire sessions.
//
// Server-lease rule. Heartbeats are not logged. Instead, each session is attached to one server,
// which renews its own lease in the log with a [Beat]. The server replies to its sessions only
// within one lease of proposing the newest Beat that it has seen applied ([Host.Covered]). It also
// tracks how long each session has been idle, and proposes the expiry of those that time out. When
// its lease ends on the cluster clock or it restarts, its sessions are detached and given a
// deadline, before which they can attach to any server.
//
// # Why no client relies on an expired session
//
// Let e be the time at which a session's expiry commits, T its timeout, and s the time at which the
// client first sent the newest request that got a reply on its current connection. The client
// relies on the session until s + T - margin. The server received that request at some h ≥ s, while
// the session was attached to it by that connection's attempt. A session can expire in three ways:
//
//   - Its server proposes the expiry. It does so T after it last heard from the session, which was
//     at h or later, so e ≥ h + T. It does not reply to requests that arrive after the proposal, so
//     the client's bound cannot move later.
//   - Its server's lease ends. At h the lease was covered: the newest applied Beat had been
//     proposed, and therefore committed, less than one lease earlier. On the cluster clock the
//     lease ends one lease plus the slack after that commit, where the slack compensates for an
//     Advance that counts time from before the commit. The lease therefore ends after h, and the
//     session's deadline is T after that.
//   - Its server restarts. The old process has exited by then, so h is in the past. The deadline is
//     T plus the slack later, for the same reason.
//
// After a session moves to another server, the old server may keep replying until it learns of the
// move. The client ignores those replies, because it counts only replies on its newest connection.
// It also numbers its attach attempts, so that a delayed attempt cannot take the session back.
//
// The margin is 1/[ClockMarginDivisor] of an interval and allows for clock drift. The tests run a
// randomized model built from this package's types and show that each rule is necessary.
//
// [Table.Kill] is an operator tool that bypasses these rules. It ends a session immediately,
// although the client may rely on it for up to its timeout. Only fencing protects against that
// client's actions in the meantime.
//
// # Tombstones
//
// After a connection breaks, a client resends its outstanding writes and receives the recorded
// replies. That is impossible once the session has ended, so the table keeps a tombstone, a
// [Grave], with the last write's number and the unacknowledged replies. Given the session's secret,
// another session can call [Table.Outcomes] to learn whether a write was applied and get its reply.
// Writes with higher numbers will never be applied. A session that closes itself leaves a tombstone
// only if it has unacknowledged replies other than the reply to the close.
//
// Tombstones are replicated and included in the digest and in snapshots. They are retained for
// [GraveKeepMS] on the cluster clock, subject to [GravesMax] and [GraveBytesMax], and the oldest
// are evicted first. Tombstones charged to a [Ledger] account are bounded by the ledger instead.
// Tombstones do not keep the clock running, so an idle cluster retains them longer.
//
// # Cost
//
// Each call takes a hash lookup or O(log n) time, plus time for each session that it returns or
// ends. [Table.Advance] removes at most [ExpirePerAdvance] sessions and [GravesPerAdvance]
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
