// Package zookeeper copies the nodes of a ZooKeeper service into a cluster.
//
//	directory of a stopped server ── ReadFiles ──┐
//	                                             ├─▶ Copy ── Write ──▶ cluster
//	running server ── Dial, Reader.Read, Follow ─┘     └──── Compare ──▶ differences
//
// A [Copy] is complete before anything is written: so what the cluster cannot take is known before ([Copy.Problems]), the programs can go
// on using ZooKeeper meanwhile, and an import that was interrupted can be begun again. It is held in memory, and needs about as much as
// the ZooKeeper server itself.
//
// Left out are ephemeral nodes, because they belong to sessions, and ZooKeeper's configuration and quotas. Everything else of a node comes: data, also null data,
// access control list, times, versions, zxids, and how many children it has ever had, from which sequential names are made. Only files tell
// which nodes are containers or have a TTL; a running server shows them as persistent nodes.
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
package zookeeper
