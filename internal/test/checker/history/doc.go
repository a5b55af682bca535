// Package history records what the clients of a cluster have seen, and checks it against the promises of the service.
//
//	clients ──▶ Operation, Stream ──▶ History ──▶ CheckHistory ──▶ Report: Violations, and what is undecided
//	                                     │
//	the log's true changes ──────────────┴──────▶ CheckTruth
//	a lock's uses ───────────────────────────────▶ CheckUses
//
// The checks, with their names in a [Violation]:
//
//	P1   writes and linearizable reads of the whole namespace are linearizable
//	P2   a session never goes back in time, on any server; each of its session reads shows the state of one transaction
//	P3   a write is applied exactly once, and its outcome is reported correctly
//	P4   an ephemeral node exists as long as its session, and no longer
//	P5   nothing is done for a session that has ended
//	P6   watches: a missed, b duplicate, d out of order, e not what happened, f never happened, p wrong path
//	P7   the resource behind a lock admits one holder at a time, in the order of the fences
//	P8   each transaction has its own zxid
//	P10  sequential names are unique and increase
//	P14  stats, and the data in events, agree with the transactions that made them
//
// # How linearizability is decided
//
// Each reply has the zxid of the state that it shows: a write its own, anything else that of the newest transaction. So the replies
// give the order of the operations, and the search (package porcupine) only has to place those without a reply. It tries an
// operation with a zxid only at that place in the order, and one without a zxid only where a zxid is free. If an operation is known
// to have happened but its zxid is not, the first read that shows it determines the zxid. A history with wrong zxids fits no order,
// so it is safe to use them.
//
// Session reads are part of the same search, but need not be recent: any state that existed when they returned is allowed, if it is
// the one that their zxid names.
//
// # Invariants
//
//   - The checks are sound: what they report cannot happen if the service keeps its promises and the record is correct. Where an
//     unknown outcome leaves a choice, every choice is allowed that fits all replies.
//   - The model of the namespace shares no code with the service, and is slow and simple.
//   - Memory is limited: a search that does not finish is reported in [Report.Undecided].
//
// # What it does not do
//
// It makes no calls and knows no cluster; package workload fills a history. It does not know whole-tree operations, nor options
// that are not in [Input]. It does not check when TTL nodes are removed, because nobody records the cluster's clock, so histories
// contain none that expire. An empty container may disappear at any time. Whether an event comes before the reads that show its
// change cannot be decided from times that are taken outside the client; package tap checks that.
package history
