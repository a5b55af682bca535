// Package bulk decides when a large write may enter the log.
//
// Entries are replicated in order, so a lease renewal or a lock waits for all the bytes ahead of it.
// A [Gate] keeps those to about one large write in the whole cluster, or to half a second of
// traffic if that is more. Writes of up to [SmallBytesMax] bypass it.
//
// # Admission
//
// Each server admits its large writes by these rules:
//
//	The write                                   It enters the log
//	fits the server's window, and none waits    at once
//	is the oldest that waits                    when a completed write makes room in the window
//	waits, and the server has none in flight    in one of the server's turns
//
// The window is 64 KiB plus the bytes that the server has committed in about the last half second.
// The windows of all servers therefore add up to what the links carry in that time, without any
// coordination. On fast links they grow like TCP's slow start, and no write waits.
//
// # Turns
//
// Servers queue for turns by committing a [state.Notice], so the queue needs no coordinator and
// survives a change of leader. The first server sends one write, and leaves the queue when it has
// been applied. If the write was slow enough to endanger leases, the server first keeps the turn
// for up to three more seconds, in which clients reconnect and renew their sessions.
//
// A queued server repeats its notice twice a second. The others skip it if it falls silent, or stops
// applying the log. While a follower uploads its write to the leader, its notices also renew its
// lease, because its ordinary entries wait behind that write.
//
// A turn follows everything that was in the log before it. A server can therefore tell by then
// whether a waiting write is the retry of one that another server has sent in an earlier turn.
//
// # Safety
//
// The gate only delays writes, so no guarantee depends on it. Two servers may take a turn at once
// after one has installed a snapshot, and servers of earlier releases take none.
package bulk
