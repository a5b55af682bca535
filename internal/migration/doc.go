// Package migration is the replicated protocol by which a cluster takes over from a running
// ZooKeeper ensemble, and hands back to it. It is deterministic; package takeover in cmd/coxswain
// performs the I/O.
//
//	waiting ─▶ copying ⇄ following ⇄ armed ─▶ serving ⇄ frozen ─▶ handed back
//	   └──────────┴──────────┴─────────┴─▶ aborted
//
// A server runs beside each ZooKeeper member and reports its [Condition]. A follower copies the
// transaction log of one member, the source. Even a leader's log can lack acknowledged writes, so
// the operator stops other members until every quorum includes the source. Once the source stops
// too, its log is final.
//
// A [Command] names the [State].Version that its sender read before observing anything else, so a
// delayed command cannot act on an outdated observation. The table in rules.go lists the checks
// that replicas make. The other participants must follow these rules:
//
//   - A member is [Fenced] only if its myid file prevents a restart and the server holds its ports.
//   - Before [Arm], the follower opens a ZooKeeper session and finds it in the source's log.
//   - Before [Open], the follower reads the log to its end, including uncommitted transactions.
//   - After an election, which may truncate the log, the follower starts over with [Follow].
//   - Unless the phase [Phase.Serves], nothing is written, attached or expired.
//   - myid is restored only in a [Phase.Final] phase, and after a hand-back only once the snapshot
//     is installed.
//   - [Release] waits a lease for any server that has not confirmed the freeze.
//
// The model test runs the protocol against crashes, elections and a careless operator, and shows
// what breaks without each rule. It assumes that [DeclareDead] is truthful, that the ensemble is
// not reconfigured, that nothing else restores myid while a server is down, and that no ZooKeeper
// stalls between reading myid and binding its port until its member is fenced and its server stops.
//
// The follower sends the nodes that result from ZooKeeper's transactions, which keeps ZooKeeper's
// replay rules out of the state machine.
package migration
