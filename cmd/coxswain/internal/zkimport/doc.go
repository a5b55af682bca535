// Package zkimport copies the nodes of a ZooKeeper service into a cluster.
//
//	directory of a stopped server ── FromFiles ──┐
//	                                             ├─▶ Copy ── Write ──▶ cluster
//	running server ── Dial, Read, Refresh, Copy ─┘     └──── Compare ──▶ differences
//
// A [Copy] is complete before anything is written. Unsupported nodes are therefore known in advance
// ([Copy.Problems]), clients can keep using ZooKeeper while it is read, and an interrupted import
// can be restarted. The copy needs about as much memory as the ZooKeeper server itself.
//
// The copy omits ephemeral nodes, which belong to sessions, and ZooKeeper's configuration. It
// preserves everything else: data (including null data), ACLs, times, versions, zxids, quotas, and
// the count of created children that determines sequential names. Only the files identify container
// and TTL nodes; a running server reports them as persistent ([Reader.HidesKinds]).
//
// # Incomplete files
//
// An import from files fails if transaction logs are missing, truncated, have a zxid gap or end
// before the snapshot, or if the result does not match ZooKeeper's own tree digest. The digest
// exists since ZooKeeper 3.6 and does not cover ACLs.
//
// The files cannot reveal that they come from a lagging follower, or that the newest log is missing
// if the previous one ends exactly at the newest snapshot. Before 3.6, they also cannot reveal a
// log that is missing at the end of an epoch.
package zkimport
