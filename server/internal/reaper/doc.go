// Package reaper decides when the leader proposes to delete an expired container.
//
// Apply allows the deletion as soon as a container is empty, but ZooKeeper libraries rely on more
// time. Delaying a proposal needs no feature level, so what this package knows is not replicated:
// every server derives it from the entries that it applies.
package reaper
