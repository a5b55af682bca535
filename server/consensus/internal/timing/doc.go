// Package timing turns measurements of round trips and disk syncs into decisions: how long the
// election timeout is, when a disk counts as stalled, how many entries overlap, and when a leader
// steps aside.
//
// These decisions affect only liveness. Raft, read barriers and session leases are safe under any
// of them. The package reads no clock and takes no lock.
package timing
