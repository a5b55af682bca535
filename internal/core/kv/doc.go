// Package kv implements etcd's data model on the tree: ranges, transactions, leases and watches. It
// is part of the deterministic core, and knows nothing of gRPC.
//
// An [Op] that writes goes through the log, and every replica runs [View.Write]. One that only reads
// is served by [View.Read]. Both return immutable nodes, so responses are built without a lock.
//
// A revision is a zxid, so a keyspace's revisions have gaps. Response headers report the keyspace's
// [Head], normally the revision of the latest change to a key.
//
// A lease is a TTL node. Renewing the lease sets the node, and it expires like any other TTL node.
// A transaction that deletes the node also deletes the lease's keys.
//
// # History
//
// Old revisions and watch events come from the server's change history, which by default keeps
// changes to keys for as long as they fit. After changes have been evicted from the history, the
// tree can often still prove that a key range was not affected by them. Otherwise the client gets
// etcd's compaction error; events are never skipped silently.
//
// The revision in a response header is either that of the keyspace's latest change, or one without
// events. The history keeps that change until it evicts the following one. A revision from a header
// therefore stays usable for as long as the revision of a write made at the same time.
//
// A revision that has left the history is still usable under two conditions: no restore, import or
// promotion of a standby has followed it, and the tree and the deletion record (see package
// deletions) show that the range did not change in the evicted part of the history. A watch gets
// the compaction error if it falls behind the history, or if a single revision is larger than the
// history.
//
// # Leases
//
// Leases expire with the same timing as TTL nodes. If the leader's monotonic clock jumps forward,
// at most one second of the jump counts toward a lease's TTL.
//
// # Watches
//
// A [Watch] has no event queue. A change only marks it as behind, and its [Stream] reads the events
// from the history when the client can take them. Replay and live delivery are thus one path, and a
// slow client costs no memory.
//
// # Concurrency
//
// This package does no locking. Callers hold the state lock as each function states.
package kv
