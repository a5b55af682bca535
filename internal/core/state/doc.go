// Package state is the replicated state machine. It combines the znode tree with the session table,
// numbers transactions, and applies log entries, which produce effects for clients.
//
//	           entry = header + commands                           effects, in order
//	log ──▶ [server boot number time | cmd cmd …] ──▶ Step ──▶ Changed, Replied, Opened, …
//	                                                   │
//	                    ┌──────────────────────────────┴───────┐
//	               znode.Tree                            session.Table
//	  nodes, versions, ephemerals by owner    sequence numbers, clock, leases, deadlines
//
// # Invariants
//
//   - An entry's result depends only on the state and the entry, never on a clock, flag, random
//     number or map order. The proposing server puts wall time, secrets and IDs into the entry.
//     Even a wholly or partly undecodable entry has the same result on every replica.
//   - The zxid counts the transactions that change the tree or open or end a session. Snapshots
//     include it, so it never decreases. All changes from one transaction, or from the end of one
//     session, share a zxid. Clock steps, leases and attachments have none.
//   - A session's ID is the zxid that opened it, so IDs are never reused.
//   - Writes are atomic. A write that changes nothing is not a transaction. A conditional
//     transaction selects one branch when it is applied, and ignores the other.
//   - A session's recorded replies, including the reply to its close, remain readable for some time
//     after it ends ([session.Table.Outcomes]).
//   - Commands are idempotent, so any server may propose one again at any time. Writes have a
//     sequence number. Open, OpenUpload, Beat and Etcd are numbered by the server, and Attach by the
//     client. Expire carries the attachment's attempt number, Advance the old clock value, Part the
//     upload's size, and Reap the node's version.
//   - A write that is replicated in parts takes effect with its last command, or not at all; see
//     [Batch.Join].
//   - The [Level], not a server's release, determines how an entry is applied. Raise names both the
//     old and the new level.
//   - Replicas that applied the same entries have the same [State.Digest]. Advance carries the
//     proposer's digest, and a replica that disagrees reports [Diverged].
//   - All memory is charged to an owner. Quotas count nodes, and a ledger charges the rest to users
//     and their namespaces. Both are derived from the rest of the state, so a restored replica has
//     the same usage. Uploads are bounded per server, and count only toward [State.Footprint].
//   - A snapshot captures one point in time, although writes continue while it is written. Older
//     formats remain readable and keep their digest, because newer fields do not affect the digest
//     while they are empty.
//
// # Allowances
//
// Since [feature.Accounts], a hard byte limit grants an allowance A: a quarter of the limit, and at
// least 4 MiB. A namespace without a byte limit has 64 MiB.
//
//	Overhead                                   In a namespace       Outside namespaces, together
//	paths and ACLs beyond 256 bytes per node   A                    by their quotas
//	sessions                                   A/4                  one million
//	replies beyond 4 KiB per session           A                    256 MiB
//	outcomes of ended sessions                 A                    64 MiB and 65,536 sessions
//	idempotency keys                           2A                   64 MiB
//
// A session limit raises the allowance for sessions to at least 4 KiB per session. At the limit for
// replies, a session may have fewer writes in flight, and results over 4.5 KiB are throttled. One
// user may take nearly half the space for keys, and busy users are throttled earlier when it is
// nearly used up. State that is over a limit stays readable, and can be shrunk or deleted.
// TestGreedyTeam, which sends arbitrary requests, reaches about twice its byte limit.
//
// A cluster that is out of disk space or memory accepts or rejects a transaction by its net growth,
// counting paths in steps of 64 bytes. Once a namespace holds 1 MiB of outcomes or keys, large
// results count as growth too, and so do writes with an idempotency key that change nothing. Since
// [feature.Progress], that threshold is 8 MiB for acquisitions such as claiming a queue item, and the
// tree has the headroom that package znode describes.
//
// An idempotency key is charged 192 bytes plus its result.
//
// # Zxids after a break in history
//
// After a break in history, such as a restore or a failover, zxids continue from the wall clock, at
// 100 per millisecond since 2019. They have 14 digits until 2050, which even Lua's JSON preserves.
// If the zxid is already ahead of that count, or the data comes from below level 11, zxids continue
// from the microseconds since 1970. Those have 16 digits, and the etcd port rejects them if a
// client rounds them. If the zxid is ahead of that count too, it jumps past the next multiple of
// 2⁵³, and clients need 64-bit integers.
//
// # Concurrency
//
// This package does no locking. The caller holds an exclusive lock for Begin, Step, Snapshot and
// Snapshot.Close, and to install the result of Restore. It holds a shared lock for every read.
// Snapshot.WriteTo takes the shared lock itself, once per tree shard.
//
// # Non-goals
//
// Package server owns the connections and delivers the effects. Package watch holds the watches.
package state
