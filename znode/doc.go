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
// A [Node] is one immutable version of a node; a write replaces it with the next version. A place
// is the node's identity from creation to deletion, and holds the path, the directory of children
// and a pointer to the current version. Directories list places, so setting a node's data does not
// modify any directory.
//
// # Invariants
//
//   - Every node but the root has a parent; ephemeral nodes have no children.
//   - A node's number of children is the number of places in its directory.
//     [Node.Created], the source of sequential suffixes, never decreases.
//   - Except for the [Overdraft]s and [Tree.ItemTick], all state is derived from the nodes'
//     [Record]s: counts, digest, owners, deadlines and directories. A single function, put,
//     maintains this state, both when applying a change and when undoing it.
//   - Results depend only on the tree and the arguments: there is no clock, no
//     random number, and no dependence on the order of a Go map.
//   - A list of [Change]s can be undone by replacing New and NewParent with Old and OldParent, in
//     reverse order. A reader can therefore rebuild an earlier tree from recent changes.
//
// # Operations on whole trees
//
// A transaction can create a node with its missing parents, and delete, copy or
// move a node with everything below it, in one operation. The tree applies it node
// by node, under the same rules as single creates and deletes, with a [Change] for
// each: parents are created first and deleted last. MaxTreeNodes and MaxTreeBytes
// limit the nodes of one transaction.
//
// A copied or moved node is a new node, with new zxids and version 0. If a moved node kept its
// zxids, it would seem to have always been at its new path. That would mislead a client that uses
// the node's czxid as a fencing token, or that requests the changes since a zxid. Data, kind,
// [Role] and TTL are copied. The TTL restarts, as does the time that a container waits for its
// first child.
// The count of children ever created is also copied. The copy therefore never reuses the original's
// sequential names, and a copy of an emptied container is reaped soon, like the original. An
// ephemeral node can be moved but not copied.
//
// # Headroom
//
// Freeing space can require space: a queue consumer creates a claim node before it deletes an item.
// With [Txn].Headroom, each limit therefore has extra capacity, its headroom, that new data cannot
// use. A transaction that exceeds a limit is ranked by the kind of writes that it makes, and its
// rank determines how much of the headroom may be in use afterwards. There are five ranks, and each
// may fill one more quarter of the headroom than the rank below it. The table lists them from
// lowest to highest. In it, a small node is at most 4 KiB.
//
//	Share  Write
//	none   new data, such as a queue item or a new Once key
//	1/4    a fenced write, a rollback, or a small TTL node or leased etcd key
//	1/2    an acknowledgement's results; a conditional update that adds up to 64 bytes to a small node
//	3/4    an empty container, or an etcd lease of up to ten minutes
//	all    a small ephemeral node, or an etcd lock or election key that is named after its lease
//
// The headroom in use is tracked as an [Overdraft], because it cannot be derived from usage: a disk
// can fill at any tree size, and a quota can be set below its current usage. Freeing space that
// counts toward a limit reduces that limit's overdraft. Usage therefore never exceeds the limit by
// more than the headroom. If usage was already over the limit, it never rises by more than the
// headroom above the lowest value that it has reached since. A cluster that is out of memory or
// disk space tracks one overdraft per namespace, and clears these overdrafts in the first
// transaction after space becomes available.
//
// A quota limits nodes, data bytes, and the bytes of long paths and ACLs. The headroom of each of
// these limits is an eighth of the limit, and at least 256 nodes or 64 KiB. When memory or disk is
// full, the headroom is 3% of the tree's size, and at least 4 MiB. Each namespace may use half of
// whatever part of that headroom other namespaces are not using. Idempotency keys, which are
// managed outside this package, have headroom too: writes such as lock acquisitions may exceed a
// user's share of the keys by about a fifth.
//
// # Concurrency
//
// The package starts no goroutines and takes no locks. The caller guards the tree with a
// readers-writer lock. [Tree.Apply], [Tree.Edit], [Tree.CloseOwner], [Tree.EndLeases], [Tree.Reap],
// the other methods that modify the tree, [Tree.Snapshot] and [Snapshot.Close] require the
// exclusive lock. The remaining [Tree] methods and [Snapshot.Shard] require the shared lock. Unless
// documented otherwise, [Node] methods and the other [Snapshot] methods need no lock, so a reply
// can be written from a node after unlocking, without copying its data. Reads within one critical
// section see the same state (rule T-8).
//
// # Decisions
//
// Nodes are indexed by hash maps. A lookup costs a few cache misses, whereas a copy-on-write search
// tree would need dozens of comparisons. The drawback is that ordering and snapshots need separate
// structures.
//
// The maps hold indexes into a list of nodes rather than pointers. The garbage collector scans the
// list sequentially; a map of pointers causes a cache miss per node and takes three times as long
// to scan. The drawbacks are an extra indirection per lookup and a separate map for hash
// collisions.
//
// An open snapshot retains the old version of each node that a write replaces, which spreads the
// cost evenly over writes. The alternative is to copy a whole shard of the index when it is first
// written. That would stall the first batch of writes after a snapshot is opened, because a batch
// touches every shard. The drawback is one map entry per replaced node until its shard has been
// read.
//
// Small sets of children are sorted slices, and large ones are B-trees. Nearly all directories are
// small, and a slice uses the least memory.
//
// A subtree is copied node by node, with a new version of the parent for each child. This keeps the
// list of changes reversible and uses the same code as other writes, at the cost of one parent
// version per node. Deletes, which can be far larger, avoid that cost with [feature.BulkDeletes].
//
// The digest is a sum of hashes that each write updates, so replicas can be compared by a single
// number. The drawback is that each write must hash the nodes that it changes.
//
// # What it does not do
//
// The package does not implement sessions (an owner is just a number), watches (it only reports
// each [Change]), encoding or history. Its only source of time is the [Txn]. The caller assigns
// zxids and polls for expired nodes.
package znode
