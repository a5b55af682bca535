// Package offers lets a follower commit its clients' writes after one round trip instead of two.
//
//	follower                          leader
//	   │ ── write ───────────────────▶ │ appends entry i, and syncs it
//	   │ ◀─────────────────── append ─ │
//	   │ syncs i, and acknowledges it  │
//	   │ ◀──────────────── offer of i ─ │ "I have synced i"
//	   │ commits and applies i         │ commits i when the acknowledgement arrives
//
// Among two or three voters, the leader and one follower are a majority. The follower therefore needs
// only to learn what the leader has synced, and can then apply Raft's commit rule itself. Raft is
// unchanged: the follower passes it the empty append that the leader would have sent a round trip later.
//
// # Rules
//
// The leader offers an entry ([Leader.Make]):
//
//  1. only after syncing it;
//  2. not past a membership change whose commit it has not synced, so that it alone decides on those;
//  3. only if it has at most three voters, which it reads after the sync;
//  4. only to those voters;
//  5. only if its term is unchanged after that, since the voters could otherwise be a later leader's;
//  6. and records the offer before it sends it.
//
// The follower commits an offered entry ([Follower]):
//
//  7. only once it has acknowledged it in the offer's term;
//  8. and only if the entry is from that term (figure 8 of the Raft paper).
//
// A follower can now acknowledge a write that the leader does not know to be committed, so every read
// must include the leader's latest offer:
//
//  9. The leader raises the index in its response to a read query ([Leader.Raise]).
//  10. It does the same for a ReadIndex from another server.
//  11. Before a ReadIndex of its own, it waits until the offer is [Offer.Settled].
//  12. An offered entry may be lost, and its index reused. What a server has learned about a read index
//     therefore holds only within that term.
//
// # Cost
//
// A linearizable read waits until the offered entries are committed, and so for a follower's sync. It
// cannot complete while writes are stalled. Offers may start and stop at any time, and the leader makes
// none while a follower is down or lags, because reads would wait for it if the other one failed.
// Nor does it make any while the cluster has an observer, whose reads would wait for the commit.
//
// A follower lags if it is catching up, has a slow disk, or has over 64 KiB in transit. Large
// writes thus do not hold up the reads that renew sessions: a read takes at most one fsync and the
// transfer of those 64 KiB longer.
//
// The leader applies a write half a round trip after its followers, so its session reads can be
// stale too.
//
// # Checks
//
// offers.pml is a Spin model with elections, power loss, reads and membership changes. make test-model
// finds a counterexample for each rule that is removed, and explores every state within these bounds:
//
//	servers               terms  entries  membership changes  fallbacks to ReadIndex
//	3 voters              4      3        0                   0
//	3 voters              2      3        0                   1
//	3 voters, 1 observer  2      3        1                   0
//	5 voters              2      4        2 removals          0
//
// The last search follows only one scenario, in which a new leader shrinks the cluster. The model
// has one offer at a time, and omits timeouts, snapshots, delayed acknowledgements and merged read
// rounds, so it says nothing about latency. The simulation checks the implementation, and package
// planted has a bug for each rule.
package offers
