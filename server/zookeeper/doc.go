// Package zookeeper lets a server answer the clients of ZooKeeper. It translates their requests into those of package wire, and answers them
// from the replicated state in the form that they expect.
//
//	frame ── Client.Take ──▶ a write, for the log ──▶ Effect ── Client.Wrote ────┐
//	                     └─▶ a wire.Request ──▶ its turn ───── Client.Answer ────┼──▶ frames for the client
//	                         a change of a watched node ────── Client.Told ──────┘
//
// Because requests are translated, the log needs no second request format.
//
// # What is done for the client
//
// The clients of ZooKeeper do less than native ones. A [Client] numbers their writes, and knows their persistent watches by path and mode.
// One change gives one notification, however many watches match it.
//
// # Differences
//
//   - Numbers of 32 bits are the low bits of those that the cluster has.
//   - /zookeeper and the nodes below it are not stored. Only the quotas among them can be changed.
//   - An access control list that gives everything to everybody is no list.
//   - Only error codes are sent that clients of ZooKeeper 3.4 know, because older ones crash on others. Where none fits, the connection ends,
//     and the client connects to another server.
//
// A server that is too busy to verify a password also closes the connection, so that the client
// retries.
//
// # Concurrency
//
// Nothing here locks. Connect, Take and GiveBack belong to the goroutine that reads from the connection; all other methods need the lock
// under which frames are appended for it, and those with a [View] also the lock of the state.
package zookeeper
