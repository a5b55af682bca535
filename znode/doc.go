// Package znode is the tree of nodes, with their paths, data, versions and
// lifetimes, and the transactions that change it.
//
//	   Apply, CloseOwner, Reap                 Get, Children, Walk, Descendants, Holds,
//	   (one writer)                            Ephemerals, Expired (many readers)
//	        │                                            │
//	        ▼                                            ▼
//	┌─ Tree ───────────────────────────────────────────────────────────────┐
//	│  index: path ──▶ Node ──▶ place ──▶ dir: children, descendants       │
//	│                  │  ▲       │         │                              │
//	│           data, Stat└───────┘ current └─▶ places of children         │
//	│  owners:    session ──▶ places of its ephemeral nodes                │
//	│  leased:    lease ──▶ places of its ephemeral nodes                  │
//	│  deadlines: cluster time ──▶ places of nodes that may be reaped      │
//	│  ready:     queue ──▶ places of its childless items, in order        │
//	│  contenders: places of the holders and waiters of locks              │
//	│  quotas:    path ──▶ limits and use of the nodes at and below it     │
//	└──────┬───────────────────────────────────────────────────────────────┘
//	       │ old versions of nodes                   ┌──────────┐
//	       └────────────────────────▶ Snapshot ────▶ │ Record…  │ ────▶ Loader
//	                                                 └──────────┘
//
// A [Node] is one version of a node and never changes: a write replaces it by the
// next version. A place exists as long as the node does; it has the path, the
// directory and a pointer to the current version. Directories list places, so a
// set changes no directory.
//
// # Invariants
//
//   - Every node but the root has a parent; ephemeral nodes have no children.
//   - A node's number of children is the number of places in its directory.
//     [Node.Created], the source of sequential suffixes, never decreases.
//   - All else but the [Overdraft]s and [Tree.ItemTick] follows from the [Record]s of the nodes:
//     counts, digest, owners, deadlines, directories. One function, put, maintains all of
//     it, and also undoes a step.
//   - Results depend only on the tree and the arguments: there is no clock, no
//     random number, and no dependence on the order of a Go map.
//   - A list of [Change]s can be undone: replacing New and NewParent by Old and
//     OldParent, beginning with the last change, restores the nodes before it. So
//     a reader that has the recent changes can rebuild an earlier tree.
//
// # Operations on whole trees
//
// A transaction can create a node with its missing parents, and delete, copy or
// move a node with everything below it, in one operation. The tree applies it node
// by node, under the same rules as single creates and deletes, with a [Change] for
// each: parents are created first and deleted last. MaxTreeNodes and MaxTreeBytes
// limit the nodes of one transaction.
//
// A copied or moved node is a new node: it gets new zxids and version 0. Otherwise
// a moved node would look as if it had always been at its new path, to a client
// that holds its czxid as a fencing token or asks for the changes since a zxid.
// Data, kind and TTL are copied. The TTL starts anew, and so does the time that a
// container waits for its first child. The number of children ever created is
// copied too, so the copy does not give a sequential name again that the original
// has given; and a container that is empty after having had children is reaped
// soon, like the original. An ephemeral node can be moved but not copied.
//
// # Headroom
//
// Freeing space takes space: a consumer claims an item before it deletes it. With [Txn].Headroom,
// each limit therefore has headroom that new data cannot use. A transaction that exceeds a limit is
// ranked by its shape, and its rank says how much of the headroom may be in use afterwards. A
// producer whose writes have some rank thus leaves a quarter for each higher one. A small node has
// up to 4 KiB.
//
//	Share  Write
//	none   new data, such as a queue item or a new Once key
//	1/4    a fenced write, a rollback, or a small TTL node or leased etcd key
//	1/2    an acknowledgement's results; a conditional update that adds up to 64 bytes to a small node
//	3/4    an empty container, or an etcd lease of up to ten minutes
//	all    a small ephemeral node, or an etcd lock or election key that is named after its lease
//
// The headroom in use is counted as an [Overdraft], because usage does not reveal it: a disk can
// fill at any size of the tree, and a quota can be set below its usage. Whatever is freed under a
// limit repays its overdraft. So usage never exceeds the limit, or else its own lowest value since
// it was last within the limit, by more than the headroom. A full cluster has an overdraft for each
// namespace, and forgets them at the first transaction that finds space.
//
// A quota and its allowance for paths and ACLs have an eighth as headroom, and at least 256 nodes
// and 64 KiB. Full memory or a full disk has 3% of the data, and at least 4 MiB, of which a
// namespace gets half of what the others leave. Outside the tree, acquisitions may exceed a user's
// share of the idempotency keys by about a fifth.
//
// # Concurrency
//
// The package starts no goroutines and takes no locks. The caller has a
// readers-writer lock. [Tree.Apply], [Tree.Edit], [Tree.CloseOwner], [Tree.EndLeases], [Tree.Reap],
// [Tree.Snapshot] and [Snapshot.Close] need it exclusively. All other methods of
// [Tree], and [Snapshot.Shard], need it shared. The methods of [Node] and the other
// methods of [Snapshot] need no lock: a reply can be written from a node after the
// lock was released, without a copy of its data. Several reads under one hold of
// the lock see the same point in time (rule T-8).
//
// # Decisions
//
// Nodes are in hash maps. For: a lookup costs a few cache misses; a tree that can be
// copied in constant time needs dozens of comparisons. Against: order and snapshots
// need structures of their own.
//
// The maps have no pointers, only numbers of nodes in a list. For: the garbage
// collector reads the list in order, a map with pointers makes it jump from node to
// node, and each jump is a cache miss: it needs three times as long. Against: a
// lookup goes through the list, and paths with the same hash need a map of their own.
//
// An open snapshot keeps the old version of each node that a write replaces. For:
// each write pays only for itself; copying the list of a shard at its first write
// would stall the first batch after a snapshot, which touches every shard. Against:
// one map entry per replaced node until its shard was read.
//
// Small sets of children are sorted slices, large ones B-trees. For: nearly all
// directories are small, and a slice is the smallest structure.
//
// A tree is copied node by node, with a new version of the parent for each child.
// For: the list of changes can be undone, and there is one way to change the tree.
// Against: a version of the parent per node. Deletes, which can be far larger, avoid that
// with [Txn].SharesParents.
//
// The digest is a sum of hashes that each write updates. For: comparing two replicas
// is comparing two numbers. Against: each write hashes its nodes.
//
// # What it does not do
//
// It knows no sessions (an owner is a number) and no watches (it reports each
// [Change]), and has no encoding, and no time but
// that of a [Txn]. The caller assigns the zxids and asks for expired nodes. The tree
// keeps no history.
package znode
