// Package reaper decides when the leader proposes to delete expired containers and TTL nodes.
//
// Deletion proceeds in rounds of about 1,000 nodes, one per log entry. Each [znode.Lane] has its
// own budget in a round, so no lane waits for another's backlog. A small budget keeps the state
// lock available. If a lane exhausts it, the next round follows at once and also deletes twice what
// was created in between, so deletion outpaces creation however large the transactions are.
//
// Apply allows the deletion as soon as a container is empty, but ZooKeeper libraries rely on more
// time. Delaying a proposal needs no feature level, so what this package knows is not replicated:
// every server derives it from the entries that it applies.
//
// Snapshots do not record who used a container. A server with a ZooKeeper port therefore treats all
// containers that it loads as ZooKeeper's, but not as kazoo's. A new leader restarts the delays.
//
// Below feature level 14, the container of a queue's items is never deleted, because its counter
// issues their IDs.
//
// The leader inspects 100,000 empty containers per second, so every 100,000 that are kept can delay
// the deletion of other containers in their namespace by a second. TTL nodes do not wait for them.
package reaper
