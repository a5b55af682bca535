// Package reaper decides when the leader proposes to delete expired containers and TTL nodes.
//
// Deletion proceeds in rounds, one per log entry. Each [znode.Lane] has its own budget in a round,
// so no lane waits for another's backlog. A small budget keeps the state lock available. If a lane
// exhausts it, the next round follows at once and also deletes twice what was created in between,
// so deletion outpaces creation however large the transactions are.
//
// Apply allows the deletion as soon as a container is empty, but ZooKeeper libraries rely on more
// time. Delaying a proposal needs no feature level, so what this package knows is not replicated:
// every server derives it from the entries that it applies.
package reaper
