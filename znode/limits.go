package znode

import "github.com/coxswain-io/coxswain/internal/base/nodepath"

// Limits of the tree. All of them are enforced inside [Tree.Apply], so they are
// constants: two replicas that disagreed about one would diverge.
const (
	// MaxDataBytes is the maximum size of a node's data, which must fit in one frame, log entry and
	// event. 1 MiB matches ZooKeeper's default. An etcd key can hold 1.5 times as much.
	MaxDataBytes = nodepath.ValueBytesMax

	// MaxLongPathBytes is the longest path, in bytes of UTF-8. The limit is this high because
	// Apache Dubbo's node names are URLs that list every method of an interface.
	MaxLongPathBytes = 32 << 10

	// MaxPathBytes replaces MaxLongPathBytes in a transaction without [feature.LongPaths].
	MaxPathBytes = 4096

	// MaxDepth is the maximum number of components in a path. Creating or deleting a node updates
	// the descendant counts of all its ancestors, so deep paths delay other clients.
	MaxDepth = 256

	// MaxOps is the maximum number of operations in a transaction. Readers are blocked until all of
	// them have been applied.
	MaxOps = 1000

	// MaxOpsZooKeeper replaces MaxOps for ZooKeeper clients. ZooKeeper limits only a transaction's
	// size in bytes, and HBase sends ten thousand deletes in one transaction.
	MaxOpsZooKeeper = 20_000

	// MaxTreeNodes is the maximum number of nodes that one transaction's subtree operations may
	// create or delete, including implicitly created parents. A move counts each node twice.
	// Readers are blocked meanwhile: an idle server takes about 0.1 s to delete that many nodes,
	// and 0.2 s to copy them.
	MaxTreeNodes = 50_000

	// MaxTreeBytes is the maximum total size of the paths and data that one transaction may copy,
	// including implicitly created parents. A copied node may share memory with its original, but
	// it is still hashed immediately and written to every later snapshot. Without this limit, a
	// hundred-byte request could consume any amount of disk space.
	MaxTreeBytes = 64 << 20

	// MaxNodesWithCopies and MaxDataWithCopies limit the node count and data bytes that the whole
	// tree may reach through a copy. A copy request can be as small as fifteen bytes, and a session
	// can have a thousand in flight, so unlimited copies could exhaust every server's memory and
	// disk within a minute. Ordinary creates are exempt, because the client must send every byte.
	MaxNodesWithCopies = 4 << 20
	MaxDataWithCopies  = 4 << 30

	// MaxEphemeralsPerOwner is the maximum number of ephemeral nodes per session. A single log
	// entry deletes them all when the session ends. At about 2 µs per node, the limit bounds that
	// stall to 0.2 s on an idle machine.
	MaxEphemeralsPerOwner = 100_000

	// MaxTTLMS is the longest lifetime of a TTL node in milliseconds, about
	// 34 years (rule M-9: 40 bits).
	MaxTTLMS = 1<<40 - 1

	// ContainerUnusedMS is how long, in milliseconds of cluster time, a container may wait for its
	// first child before it is reaped (rule M-8). It must give a slow client enough time to create
	// that child.
	ContainerUnusedMS = 5 * 60 * 1000

	// maxSuffixDigits is the width of the largest 64-bit suffix. The prefix of
	// a sequential create must leave this much room below the limit, so that
	// whether a prefix is legal does not depend on the parent's counter.
	maxSuffixDigits = 19

	// maxErrorPathBytes is the length to which an [Error] truncates an invalid path. Replies to
	// failed writes are stored in snapshots, so their size must not depend on the client's input.
	maxErrorPathBytes = 256

	// maxCounter bounds the counters in a loaded record. Real workloads never reach it, and smaller
	// values can be incremented, or doubled for Stat.Cversion, without overflow.
	maxCounter = 1 << 61

	// slotChunk is the number of slots that the index allocates at a time.
	slotChunk = 1024

	// shardCount is the number of maps that hold the nodes. A snapshot can release the lock after
	// each one. It is a power of two, so that a hash selects a shard by masking.
	shardCount = 256

	// pinnedBytesMax limits the memory of deleted nodes that stale entries in a B-tree keep from
	// being garbage collected, in bytes per live item of the B-tree. See [pinned].
	pinnedBytesMax = 512

	// fewMax is the size above which a set of places switches from a sorted slice to a B-tree. At
	// 64, an insertion moves at most 512 bytes.
	fewMax = 64
)
