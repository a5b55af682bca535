// Package readindex defines how a server confirms that a local read is linearizable, in one round
// trip and without disk I/O.
//
//	a read arrives ──▶ query with a new number ──▶ the leader, and enough others for a majority
//	                                                        │
//	served once the index is applied ◀── [Index] ◀── an [Answer] from each
//
// # Protocol
//
//  1. The query is sent after the read arrives. Later reads wait for the next query. Query numbers
//     are never reused.
//  2. Every server, including the requester, responds with its latest durable term. It sends a vote
//     only once it reports that vote's term.
//  3. A leader adds the term that it leads, its applied voters, and the highest commit index that
//     it has applied or sent. [Record.Publish] records that index beforehand.
//  4. The entry at that index must be from the leader's own term. Until then a new leader confirms
//     nothing.
//  5. A majority of those voters, including the leader, must respond with the leader's term.
//  6. The requester serves the read once it has applied the log up to that index.
//
// # Safety
//
// A write is acknowledged after some server has applied it, and that server learned of the commit
// from a leader. If that was the responding leader, it published the index first. If it was an
// earlier leader, the entry precedes the first entry of every later leader. If it was a later
// leader, a majority had a newer term on disk before the query was sent, so too few servers respond
// with the older term. Voters change one at a time, so the majorities of consecutive memberships
// intersect. A follower can also commit what the leader has offered, so the caller raises the index to
// the leader's latest offer.
//
// The tests run this protocol on a model of Raft, and verify that omitting any part of it causes a
// stale read. To run more random schedules:
//
//	go test ./internal/consensus/readindex -v -args -readindex.schedules 100000
//
// # Concurrency
//
// A [Record] is safe for concurrent use.
//
// # Non-goals
//
// The caller transports queries and responses. If the result is inconclusive, it falls back to
// Raft's ReadIndex, which takes two round trips and waits for each server's pending disk writes.
package readindex
