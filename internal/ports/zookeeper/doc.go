// Package zookeeper lets a server serve ZooKeeper clients. It translates their requests into those
// of package wire, and builds responses in ZooKeeper's format from the replicated state.
//
//	frame ── Client.Take ──▶ a write, for the log ──▶ Effect ── Client.Wrote ────┐
//	                     └─▶ a wire.Request ──▶ its turn ───── Client.Answer ────┼──▶ frames for the client
//	                         a change of a watched node ────── Client.Told ──────┘
//
// Because requests are translated, the log needs no second request format.
//
// # Per-connection state
//
// ZooKeeper clients keep less state than native ones, so a [Client] keeps it for them. It numbers
// their writes, and maps the path and mode of each persistent watch to a watch ID. A change causes
// one notification, however many watches match it.
//
// # Differences from ZooKeeper
//
//   - 32-bit fields hold the low bits of the cluster's 64-bit values.
//   - /zookeeper and the nodes below it are not stored. Only the quotas among them can be changed.
//   - An ACL that grants everything to everyone is stored as no ACL.
//   - Only the error codes that ZooKeeper 3.4 clients know are sent, because older clients crash on
//     others. If none fits, the server closes the connection, and the client connects to another
//     server.
//
// A server that is too busy to verify a password also closes the connection, so that the client
// retries.
//
// # Concurrency
//
// This package does no locking. Only the goroutine that reads from the connection may call Connect,
// Take and GiveBack. All other methods require the lock that guards the connection's outgoing
// frames, and those that take a [View] also require the state lock.
package zookeeper
