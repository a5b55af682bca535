// Package deadlock distinguishes deadlocks from contention, for cox why and the gateway.
//
// The threads of a process share its session, so sessions that wait for each other, or one that
// waits for itself, may just be busy. A cycle counts as a deadlock only if each of its waits is for
// a holder, and all those waits and holders last for [Stall]. That takes observation: a node
// records when its lock was requested, but not when it was granted.
//
// A standby normally waits for as long as its leader is healthy. An election candidate therefore
// counts as waiting only if it holds a lock or permit that another waiter needs, and began to
// campaign after requesting that lock or permit.
package deadlock
