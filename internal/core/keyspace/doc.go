// Package keyspace maps etcd's keys and leases to nodes. The mapping is part of feature level 10.
//
//	/etcd                     or /namespaces/NAME/etcd for the members of a namespace
//	├── keys/NAME             one node per key
//	├── leases/ID             one TTL node per lease, named by 16 hex digits
//	├── import                exists while an import from etcd is unfinished
//	└── compacted             the revision of the latest compaction, in decimal
//
// Keys are siblings, and their names sort like the keys themselves. A key range is therefore a range
// of children, and a key's revisions and version are those of its node.
//
// # Names
//
// In a node name, "/" is written as ".~". Bytes up to "!" become "!" and two hex digits, and bytes
// from "}" onward become "}" and two hex digits. The keys "." and ".." get a trailing "!". A key's
// version is one higher than its node's. If the node "compacted" is empty, the compaction revision
// is that node's mzxid.
//
// # Changes through other protocols
//
//   - A set keeps the key's lease. A leased key is an ephemeral node whose owner is the lease ID,
//     so it cannot have children, be copied or be moved.
//   - A key that was created as an ephemeral or TTL node keeps that lifetime after a put, although
//     it shows no lease. Delete it first to make it permanent, or to lease it.
//   - Nodes whose names encode no key are hidden, as are the children of keys. A range with a limit
//     or count_only includes hidden nodes in its count.
//   - A key with children cannot be deleted or leased through the etcd port. A lease with children
//     neither expires nor is revoked, and a restore does not replace it.
package keyspace
