// Package keyspace maps etcd's keys and leases to nodes. The mapping is part of feature level 10.
//
//	/etcd                     or /namespaces/NAME/etcd for the members of a namespace
//	├── keys/NAME             one node per key
//	├── leases/ID             one TTL node per lease, named by 16 hex digits
//	└── compacted             the revision of the latest compaction, in decimal
//
// Keys are siblings, and their names sort like the keys themselves. A key range is therefore a range
// of children, and a key's revisions and version are those of its node.
package keyspace
