// Package reaper decides when the leader proposes to delete expired containers and TTL nodes.
//
// Deletion proceeds in rounds of about 1,000 nodes, one per log entry. Each [znode.Lane] has its
// own budget in a round, so no lane waits for another's backlog. A small budget keeps the state
// lock available. If a lane exhausts it, the next round follows at once and also deletes twice what
// was created in between, so deletion outpaces creation however large the transactions are.
//
// Apply allows a container to be deleted as soon as it is empty, but ZooKeeper libraries expect it
// to stay longer, so the leader delays its proposal. That does not change how entries are applied,
// so it needs no feature level and no replicated state. Every server derives what it knows about
// containers from the entries that it applies.
//
// Snapshots do not record which clients used a container. A server with a ZooKeeper port therefore
// assumes that ZooKeeper clients, but no kazoo locks, use all containers that it loads. A new
// leader restarts the delays.
//
// The leader inspects 100,000 empty containers per second, so every 100,000 that are kept can delay
// the deletion of other containers in their namespace by a second. TTL nodes do not wait for them.
//
// # Queues
//
// Programs rely on an idle queue's nodes, so a spare queue (see [znode.Tree.IsSpare]) stays until its
// space is needed. Apply evicts such queues when it would otherwise reject a write. The leader deletes
// them earlier, so that they neither fill a quota's gauge nor cross its soft limit: longest idle first,
// while their namespace has more than 1,000, or while they take more of a quota or of the cluster's
// capacity than is free in it. It also deletes those that keep a TTL node from expiring. Either way, it
// first waits for a grace period.
package reaper
