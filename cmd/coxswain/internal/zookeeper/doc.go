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
package zookeeper
