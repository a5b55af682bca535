// Package autoraise decides when one server agrees to the automatic raise of the feature level.
//
//	Condition                                      The server reports
//	an operator has held the level                 held
//	its record is unreadable                       waiting
//	it is a standby of a source at a lower level   waiting
//	such a standby was promoted within the delay   pending, with the time left
//	it was upgraded within the delay               pending, with the time left
//	otherwise                                      pending, and due
//
// The leader raises the level once every member reports that it is due. Each server measures the
// delay on its own clock, so clock differences do not matter.
//
// The record is a file in each data directory. It cannot be part of the replicated state, because
// the previous release must apply the same log for as long as a rollback is possible. Servers copy a
// hold from each other, so that it outlasts the replacement of the server that received it. A hold
// applies to the raise to one level, and ends when the cluster reaches that level.
package autoraise
