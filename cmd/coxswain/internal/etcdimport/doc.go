// Package etcdimport copies the keys, leases, users and roles of a running etcd into a cluster.
//
//	Source.Read ── Snapshot ── Inspect ── Plan.Write ── Plan.Compare ── Source.Check ── Plan.Finish
//	                                └──── Plan.Accounts ── Accounts.Write
//
// The whole [Snapshot] is held in memory, so that every problem is found before anything is written.
//
// # Revisions
//
// Keys keep their revisions unless the keyspace has other keys. Its clients have then seen later
// revisions, and an imported key must not overtake theirs in a lock or a queue. The import
// therefore reserves new revisions, and assigns them in the order of the old ones.
//
// # Interruptions
//
// The node at [keyspace.Space.Import] exists until the import has been verified. etcd may have
// changed by the next attempt, so that attempt deletes what the earlier one wrote, and starts again.
package etcdimport
