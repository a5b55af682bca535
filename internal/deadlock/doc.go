// Package deadlock tells deadlocks from contention, for cox why and the gateway.
//
// The threads of a process share its session, so sessions that wait for each other, or one that
// waits for itself, may just be busy. A cycle counts as a deadlock only if each of its waits is for
// a holder, and all those waits and holders last for [Stall]. That takes observation: a node
// records when its lock was requested, but not when it was granted.
//
// A healthy standby waits for as long as its leader is well. A candidate therefore counts only if it
// began to campaign after it had requested a lock or permit that it holds and someone waits for.
package deadlock
