// Package raftcheck checks Raft's invariants against what replicas have synced and sent. It parses
// the durable bytes of their log files and the bytes that they write to their peers, and shares no
// code with the log that it checks.
//
// Violations start with the name of the rule:
//
//	R1  A message relies only on what its sender has synced: term, vote, entries and commit index.
//	R2  A term has at most one leader.
//	R3  Logs match: an index and a term identify an entry and its predecessor.
//	R4  An entry is declared committed or applied only when a majority has synced it, along with an
//	    entry from the term of the leader that commits it.
//	R5  A replica never loses a term or a vote that it has synced, nor a committed entry once it has
//	    reached the term of that commit. If its data is deleted or rolled back, it sends nothing.
//	R6  A change of voters is acknowledged only when the new majority has synced that it is
//	    committed. A removed replica exits only when one of the remaining voters has, and so never
//	    commits its own removal.
//	R7  A response to a read query has the term of every vote that its sender has sent. A leader's
//	    has an index of its own term that covers all that it has applied, declared committed or
//	    offered. A response to a ReadIndex covers the offers too.
//	R8  A leader asks only voters to confirm a ReadIndex, because Dragonboat counts every response.
//	R9  An offer is of a command that its sender has synced, and that is committed once its recipient
//	    has it too. It commits no membership change. A follower commits first only an entry that it
//	    has synced, with an offer from that entry's term.
//	R10 A linearizable read includes every command that was declared committed before it began, and
//	    every command that was offered before then and is not lost.
//
// A [Checker] is not safe for concurrent use.
package raftcheck
