// Package admission tests who may join a lock, use an etcd key or use a closed subtree. Each test
// takes seeded random steps, and compares every outcome with a model of the manual's rule. A run
// starts at the previous feature level, raises it halfway, and restarts at random.
//
// Mixed locks need the lock recipe and the ZooKeeper port, so they run on a virtual cluster. Key
// grants and closed subtrees run on the state machine alone, and restart from snapshots.
//
// A test fails if one of the situations that it counts never occurs. For a longer run, pass
// -admission.scale=100.
package admission
