// Package migration is the replicated protocol by which a cluster takes over from a running
// ZooKeeper ensemble, and hands back to it. It is deterministic; package takeover in cmd/coxswain
// performs the I/O.
//
//	waiting ─▶ copying ⇄ following ⇄ armed ─▶ serving ⇄ frozen ─▶ handed back
//	   └──────────┴──────────┴─────────┴─▶ aborted
//
// A coxswain server runs on the machine of each ZooKeeper member and reports the member's
// [Condition]. A follower (coxswain zookeeper follow) copies the transaction log of one member, the
// source. Even a leader's log can lack acknowledged writes, so the operator stops other members
// until every quorum includes the source. Once the source stops too, its log is final.
//
// A [Command] names the [State].Version that its sender read before observing anything else, so a
// delayed command cannot act on an outdated observation. The table in rules.go lists the checks
// that replicas make. The other participants must follow these rules:
//
//   - A member is [Fenced] only if its myid file prevents a restart and the server holds its ports.
//   - Before [Arm], the follower opens a ZooKeeper session and finds it in the source's log.
//   - Before [Open], the follower reads the log to its end, including uncommitted transactions.
//   - After an election, which may truncate the log, the follower starts over with [Follow].
//   - In a phase for which [Phase.Serves] is false, the cluster accepts no writes, attaches no
//     sessions and expires nothing.
//   - myid is restored only in a [Phase.Final] phase, and after a hand-back only once the snapshot
//     is installed.
//   - If a server has not confirmed the freeze, [Release] is sent only after that server's lease
//     has had time to expire.
//
// The model test runs the protocol against crashes, elections and a careless operator, and shows
// what breaks without each rule. It makes four assumptions:
//
//   - A member named in [DeclareDead] really does not run again.
//   - The ensemble is not reconfigured.
//   - Nothing else restores myid while a server is down.
//   - A starting ZooKeeper does not stall between reading myid and binding its port for so long
//     that its member is fenced and the coxswain server beside it stops.
//
// The follower sends the nodes that result from ZooKeeper's transactions, which keeps ZooKeeper's
// replay rules out of the state machine.
package migration
