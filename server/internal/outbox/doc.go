// Package outbox holds the unsent output of one client connection, and keeps it in order.
//
//	postponed events ──Turn──┐
//	Event ───────────────────┼──▶ queue ──Take──▶ socket
//	Reply ──▶ held ──────────┘
//
// # Order
//
//   - An event precedes every reply that reflects it (guarantee W-9). A reply is held until the
//     postponed events up to its zxid are queued, and precedes later events.
//   - Replies keep their order, and so do pongs.
//   - The zxid that a pong or rejection carries is never ahead of the events before it.
//   - The goodbye, which is the connection's final frame, follows every reply.
//
// # Heartbeats
//
// The queue consists of chunks of about [ChunkBytes], which end at frame boundaries. A pong is
// appended to the first chunk, so it waits only for that chunk and the one being sent, however much
// output follows. If a large value has made the first chunk much longer, the pong precedes it.
//
// # Concurrency
//
// An Outbox does no locking. The connection's lock guards it, but not the [Frames] that Take has
// returned. The replicated state must not change during [Outbox.Turn], or during a call that is
// passed the state's zxid.
package outbox
