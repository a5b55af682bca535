// Package deadlock distinguishes deadlocks from contention, for cox why and the gateway.
//
// The threads of a process share its session, so sessions that wait for each other, or one that
// waits for itself, may just be busy. A cycle counts as a deadlock only if each of its waiters
// waits for a current holder, and all those waiters and holders stay unchanged for [Stall]. The
// package has to watch them for that long, because a node records when its lock was requested, but
// not when it was granted.
//
// A candidate that has not won an election normally waits for as long as the leader is healthy. It
// therefore counts as waiting only if it holds a lock or permit that another waiter needs, and
// began to campaign after requesting that lock or permit.
package deadlock
