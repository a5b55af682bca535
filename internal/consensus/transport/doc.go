// Package transport carries the traffic between servers on the Raft port: Dragonboat's messages and
// snapshots, forwarded entries, and the queries of packages peerquery and readindex.
//
//	Dragonboat ──▶ controlLane   per member: heartbeats, votes, acks ───┐
//	           ──▶ dataLane      per member: entries, flow-controlled   │
//	           ──▶ snapshotLink  per snapshot                           ├──▶ frames, TLS
//	       log ──▶ Ask           per query                              │         │
//	       log ──▶ Probe         per member: round trip and sync time   │         ▼
//	       log ──▶ ReadAsker     per member that confirms reads         │   peer's Raft port
//	       log ──▶ EntrySender   to the leader ─────────────────────────┘         │
//	                                                                              ▼
//	Dragonboat ◀── messageFilter ◀──────────────────────┬── frame limits and checksums
//	       log ◀── Config.Answer, ReadIndex, TakeEntry ◀┘
//
// # Invariants
//
//   - Memory for a frame grows with the bytes received, not with its declared length.
//   - Dragonboat panics on some messages, so it receives only those that a member sends in normal
//     operation and that are addressed to this replica.
//   - Until [Transport.Release] the replica is not running, and only queries are served.
//   - Dragonboat learns a replica's address only after that replica has responded there.
//   - Messages from a moved server reach Dragonboat only after it has responded at its new address.
//     Messages from its old address are rejected.
//   - Messages are sent only to servers that support this server's marked feature level; see
//     package peerquery.
//   - A message's term and commit index never exceed what the sender has on disk.
//   - No member can make a leader stop proposing. A slow one stops reading entries instead.
//   - TLS is version 1.3 only. Both sides present a certificate from the peer CA, and the server's
//     must list the dialed host in its SANs. Plaintext connections to other machines require
//     [Config].Insecure, or [Config].Plaintext during a migration to TLS.
//   - Close waits for every goroutine.
//
// # Frames
//
//	"CXR" 1   kind    0 0 0   payload length   CRC-32C   payload
//	4 bytes   1 byte  3       uint32           uint32
//
// The CRC covers the preceding 12 bytes and the payload. Integers are little-endian. Different
// releases interoperate, so kinds may be added but never changed.
//
// # Design
//
// A lane is a connection for Raft messages that reconnects by itself, within 0.2 seconds.
// Dragonboat would wait up to 1.5 seconds, which would delay a restarted member's contact with its
// leader. Messages to a disconnected member are lost, and Raft resends them.
//
// On Linux, control lanes have a TCP_USER_TIMEOUT of 2 seconds. Otherwise TCP's exponential backoff
// would keep a connection silent after an outage for almost as long as the outage lasted. Data
// lanes and snapshots may stall for 30 seconds, and have no deadline while they make progress. A
// leader replaces a stalled data lane sooner if commits wait for it.
//
// # Non-goals
//
// The transport does not retransmit lost messages or track membership. It knows only the addresses
// that it was given or has verified.
package transport
