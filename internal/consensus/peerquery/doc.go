// Package peerquery defines the queries that servers exchange on the Raft port, and the protocol by
// which a cluster's initial members compare their member lists. It has no connections or state.
//
// One query serves several purposes:
//
//	a server at its first start      have I run before? do we have the same list of members?
//	a server that waits to be added  am I a member now?
//	a server that knows no leader    was I removed?
//	a leader                         has the new member caught up?
//
// # Lost data
//
// A replica that has run before but has an empty data directory has forgotten votes and entries,
// and its vote could undo acknowledged writes. On first start it therefore asks every other member
// whether it has run before. A member that is still replaying its log gives a non-final response
// and is queried again.
//
// # Conflicting lists
//
// Two member lists can have disjoint majorities, each of which would elect a leader. The initial
// members therefore go through [Stage]s. A server advances once it has seen every peer reach its
// own stage with the same list:
//
//	StageAsking ──▶ StageFound ──▶ StageRecorded ──▶ StageRunning
//	 all answer      same list      on all disks      serves
//
// A running server has seen all peers in StageRecorded, after which no restart changes a list.
// Running one stage earlier would be unsafe, because a peer could restart with a different list. A
// running server also proves to its peers that all have recorded the list, so they need not wait
// for a member that has since stopped.
//
// # Feature levels
//
// A server must not apply an entry of a feature level that it does not support, but releases
// without levels would do so silently. A server that requests a higher level therefore first
// records that level in its data directory; this is its marked level. The mark spreads with
// messages: a server marks its own directory before accepting messages from a peer with a higher
// mark, and sends none to a peer that does not support its mark. An entry of a level thus exists
// only in marked directories, which older releases refuse to open. [Levels] implements the rule.
//
// # Formats
//
// Different releases query each other, so [Question] and [Answer] never change. [Info] is JSON and
// may gain fields.
package peerquery
