package state

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"github.com/coxswain-io/coxswain/wire"
)

// Level is a cluster's feature level, which determines how entries are applied. Different releases
// apply the same log, so any change in behavior requires a new level. An entry raises the level
// once all members support it. It never decreases.
type Level uint64

// The levels. Their values are stored in logs, snapshots and data directories, and never change.
const (
	LevelFirst        Level = iota + 1 // the behavior of [Revision] 3
	LevelIdentity                      // the cluster has a [ClusterID]
	LevelAccess                        // users, roles, access control lists and quotas: see package access
	LevelZooKeeper                     // ZooKeeper clients can write: see [Batch.WriteBrief]
	LevelPacked                        // writes from several servers share a log entry: see package consensus/pack
	LevelIncr                          // nodes can be incremented: see [znode.OpIncr]
	LevelIdempotency                   // writes can carry a key: see [wire.Idempotency]
	LevelMigration                     // a cluster can take over from a running ZooKeeper, and hand back
	LevelAccounts                      // all replicated memory is charged to a namespace
	LevelEtcd                          // etcd clients can write: see [Batch.Etcd]
	LevelBreaks                        // guards and idempotency keys hold across a break in history: see breaks.go
	LevelHeads                         // each etcd keyspace has its own revision: see etcdheads.go
	LevelProgress                      // locks and queues keep working at a limit: see the aliases below
	LevelRecipes                       // queue IDs need no counter node, and the cluster refills rate limiters
	levelExactDeletes                  // deleting a missing node always fails

	LevelObservers = LevelIncr // servers can be observers, which have no vote: see [Batch.Observe]

	LevelPipelined = LevelMigration // a server can have several entries in flight: see [Order]

	LevelStrict = LevelIdempotency // see [access.Table.StrictCaller] and [znode.Txn].Strict

	LevelNamespaces = LevelMigration // see [access.Namespace] and [wire.Rotation]

	LevelPromptReap = LevelAccounts // see [Batch.Reap] and [Batch.ReapTimed]

	LevelMirror = LevelAccounts // see [wire.MirrorCommand]

	LevelLongPaths = LevelHeads // see [znode.Txn].LongPaths

	LevelOpenQuotas = LevelHeads // see [OnlyQuotas]

	LevelSkips = LevelHeads // see [znode.Txn].SkipsVersions and [znode.Counters]

	LevelBoundedExpiry = LevelHeads // see [session.ExpireNodes]

	LevelSwitch = LevelHeads // see switchover.go

	LevelBulkDeletes = LevelHeads // see [znode.Txn].SharesParents and [deletions.Record.AddMany]

	LevelOffers = LevelHeads // see package consensus/internal/offers

	levelHeadroom = LevelProgress // see [znode.Txn].Headroom and [State.FitsKeyHeadroom]

	levelSlack = LevelProgress // see [Batch.AdvanceWithSlack]

	levelQueuePlaces = LevelProgress // see [znode.Txn].KeepsPlaces

	levelWatchableHeads = LevelProgress // an etcd watch can start at any revision that a response reported

	levelRevocations = LevelProgress // a standby can revoke mirrored users' rights: see mirroraccess.go

	// Since levelReadOnly, clients may retry a write that a switch-over has rejected, and cannot
	// read a subtree in a transaction once it has moved to another cluster. See readonly.go.
	levelReadOnly = LevelProgress

	levelRefills = LevelRecipes // see package tokenbucket

	LevelNewest = levelExactDeletes // the newest level that this release supports
)

// changes describes each level for operators who are about to raise it. Every change to Apply's
// behavior belongs here, even to the text of a reply.
var changes = [LevelNewest + 1]string{
	LevelFirst:    "what the first release does",
	LevelIdentity: "the cluster has a unique identity that distinguishes it from others of the same name",
	LevelAccess:   "nodes can have access control lists and quotas, and the cluster users and roles",

	LevelZooKeeper: "ZooKeeper clients can write, and ZooKeeper data can be imported",
	LevelPacked:    "the leader batches all servers' writes into one log entry, which makes them cheaper",
	LevelIncr:      "counters can be incremented in one write, and servers can be non-voting observers",

	LevelIdempotency: "writes can carry idempotency keys, revoking a credential also stops its writes in flight, " +
		"ACLs can name SASL principals, a grant can create its own path, and a full cluster accepts writes that add no data",

	LevelMigration: "teams can have namespaces, users can rotate their own tokens, " +
		"writes are pipelined; " +
		"the cluster can take over from a running ZooKeeper, and hand back",

	LevelAccounts: "quotas also bound paths and ACLs, each namespace has its own allowance for sessions, " +
		"write outcomes and idempotency keys, a full cluster rejects larger paths and ACLs, " +
		"short TTLs expire promptly, subtrees can mirror another cluster, roles with a literal * in a path can be imported, " +
		"idempotency keys can be reused with a sequence number, " +
		"and sessions adopted from ZooKeeper are named after their client's address",

	LevelEtcd: "etcd clients can connect, and etcd exports can be imported for them",

	LevelBreaks: "after a restore or promotion, earlier leases cannot write and zxids have at most 14 digits, " +
		"standbys keep idempotency keys and queue attempts, and follow large moves within their quota, " +
		"a forgotten mirror cannot restart, watches of unchanged ranges outlast the history, " +
		"and etcd clients can write 1.5 MiB values, delete larger ranges and use --etcd-max-txn-ops",

	LevelHeads: "paths can have 32 KiB, snapshots include the history of changes, " +
		"a promotion skips versions, records its lag and gives resumed watches a gap on all paths, cox import keeps sequence counters, " +
		"writes at a distant follower take one round trip, cox mirror switch can make a source read-only, " +
		"sessions with many nodes expire a few at a time, large deletes are faster, " +
		"anyone can set quotas in an open cluster that has no users and no super user, " +
		"etcd's revision advances only when a key changes, and an election restarts the TTLs of etcd leases",

	LevelProgress: "a promotion keeps versions unless --sequence-gap is given, " +
		"mirrored users can only be revoked in a standby, clients retry the writes that a switch-over rejects, " +
		"a switch-over keeps remaining TTLs and the order of zxids, a superseded source rejects reads in transactions, " +
		"locks, elections and queue consumers keep working at a full quota, memory or disk, " +
		"rate limiters take tokens without conflicts, a released queue item keeps the place that it got after a delay, " +
		"TTLs keep time when commits take longer than 400 ms, " +
		"the HTTP gateway's own sessions do not count against session limits, " +
		"and an etcd watch can start at a header's revision after a restart or a break in history",

	LevelRecipes: "an empty queue can be removed when its space is needed and still never reuses an ID, " +
		"and the cluster refills rate limiters, so that no process can starve another",
	levelExactDeletes: "deleting a missing node always fails, even if it belonged to a queue that the cluster removed",
}

// Changes describes what the level changes. It returns "" for an unknown level.
func (l Level) Changes() string {
	if l > LevelNewest {
		return ""
	}
	return changes[l]
}

// ClusterID is a cluster's random, unique ID. It is zero below [LevelIdentity].
type ClusterID [16]byte

// String returns the ID in hexadecimal, or "" if it is zero.
func (id ClusterID) String() string {
	if id == (ClusterID{}) {
		return ""
	}
	return hex.EncodeToString(id[:])
}

// short returns 32 bits of the ID. They come from its second half, so they change on a restore.
func (id ClusterID) short() uint32 { return binary.BigEndian.Uint32(id[len(id)/2:]) }

// Level returns the feature level of the cluster.
func (s *State) Level() Level { return s.level }

// Cluster returns the identity of the cluster.
func (s *State) Cluster() ClusterID { return s.cluster }

// raise raises the level, unless it has changed since the command was proposed. If this release
// does not support the new level, the server must exit.
func (s *State) raise(from, to Level, cluster ClusterID) {
	if from != s.level || to <= from {
		return
	}
	if to > LevelNewest {
		s.effects = append(s.effects, Effect{Kind: Unsupported, Detail: unsupported(to)})
		return
	}
	s.level = to
	if from < LevelBreaks {
		s.forgetDeletions("/")
	}
	if from < levelWatchableHeads && to >= LevelHeads {
		s.startHeads()
	}
	if to >= levelExactDeletes {
		s.reapedQueues = reapedQueues{}
	}
	if from < LevelIdentity {
		s.cluster = cluster
	}
	s.effects = append(s.effects, Effect{Kind: Raised})
}

// refoundCluster assigns a new ID to a cluster that starts from this state. It keeps the first half
// of the old ID, so that clients recognize the successor ([wire.Cluster.Related]). The ID is
// derived from the state, so all initial members agree on it.
func (s *State) refoundCluster() {
	if s.level >= LevelIdentity {
		sum := sha256.Sum256(wire.AppendUint(s.cluster[:], s.Digest()))
		copy(s.cluster[len(s.cluster)/2:], sum[:])
	}
}

func unsupported(level Level) string {
	return fmt.Sprintf("the cluster has feature level %d, and this release knows levels 1 to %d: run a newer release", level, LevelNewest)
}

// decodeCluster reads a cluster ID. It fails d if the length is wrong.
func decodeCluster(d *wire.Decoder) (id ClusterID) {
	if n := copy(id[:], d.Bytes()); n != len(id) && d.Err() == nil {
		d.Fail("a cluster's identity of the wrong length")
	}
	return id
}
