// Package kv implements etcd's data model on the tree: ranges, transactions, leases and watches. It
// is part of the deterministic core, and knows nothing of gRPC.
//
// An [Op] that writes goes through the log, and every replica runs [View.Write]. One that only reads
// is served by [View.Read]. Both return immutable nodes, so responses are built without a lock.
//
// A revision is a zxid, so revisions have gaps. Responses name the keyspace's [Head].
//
// A lease is a TTL node: renewing it is a set, the reaper expires it, and whatever deletes it deletes
// its keys in the same transaction.
//
// # History
//
// Old revisions and watch events come from the server's change history, which by default keeps
// changes to keys for as long as they fit. When they have been evicted, the tree can often still
// prove that a range did not change. Otherwise the client gets etcd's compaction error; nothing is
// ever skipped.
//
// A response header names either the keyspace's latest change or a revision without events. The
// history keeps that change until it evicts the next one, so the revision in a header stays usable
// for as long as that of a new write.
//
// An evicted revision is still usable if no restore, import or promotion has followed it, and if
// the tree and the record of package deletions show that the range did not change in the evicted
// part of the history. A watch gets the compaction error if it falls behind the history, or if a
// single revision is larger than the history.
//
// # Leases
//
// Expiry follows the timing of TTL nodes. If the leader's monotonic clock jumps forward, up to a
// second of the jump counts.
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
