// Package bulk limits how many bytes of large writes are being replicated at a time.
//
// Entries are replicated in order, so a lease renewal or a lock request waits for all the bytes
// ahead of it. A [Gate] limits those bytes to about one large write in the whole cluster, or to
// half a second of traffic if that is more. Writes of up to [SmallBytesMax] bypass it. The gate
// does not choose among writes; they wait in the scheduler of package tenant.
//
// # Admission
//
// Each server has a window, which is the number of bytes of large writes that it may have in
// flight:
//
//	The write                    It enters the log
//	is smaller than the window   as soon as the window has capacity
//	exceeds the window           in one of the server's turns
//	has just lost its client     promptly or never; see [Gate.AdmitDisconnected]
//
// The window is a base size plus the bytes that the server has committed in about the last half
// second. Across all servers, those bytes add up to what the network carries in that time, so the
// servers need not coordinate their windows. On fast links the windows grow as in TCP's slow start,
// and no write waits.
//
// The base size lets occasional writes proceed without a turn. It is normally 256 KiB. It drops to
// 64 KiB for a minute after a slow write, and rises to about 1 MiB for a minute after a fast one.
// The window is zero while the server's commits are overdue.
//
// # Turns
//
// Servers take turns to send writes that exceed their windows. A server queues for a turn by
// committing a [state.Notice], so the queue needs no coordinator and survives a change of leader.
// The first server in the queue sends one write, and leaves the queue when that has been applied.
// If the write was so slow that server leases may have lapsed, the server keeps the turn for up to
// three more seconds, so that clients can reconnect and renew their sessions.
//
// A queued server repeats its notice twice a second. The others skip it if it falls silent, or stops
// applying the log. While a follower uploads its write to the leader, its notices also renew its
// lease, because its ordinary entries wait behind that write.
//
// During an observer's turn, the log is idle while the write crosses the observer's own link.
// Voters therefore do not wait for observers, unless the two writes together might delay lease
// renewals too long. That is assumed if the voters' links have proved slow. Between distant voters,
// it is also assumed if the write exceeds 384 KiB and no write in the last minute has shown the
// links to be fast enough. Observers wait for every server.
//
// When a turn begins, the server has applied every earlier entry. It can therefore tell whether a
// waiting write is a retry of one that has already stalled the log or was sent in an earlier turn.
//
// # Safety
//
// No guarantee depends on which server has the turn. Two servers may take a turn at once if one is
// an observer or has installed a snapshot, and servers before 0.9.0 do not take turns. The package
// does affect correctness or availability in three ways:
//
//   - A notice may renew its server's lease. It then carries the same command as an ordinary
//     renewal, but only for a bounded time, so a server that cannot upload loses its lease.
//   - [Gate.Busy] keeps clients connected for longer after the lease has lapsed. They are not served
//     meanwhile, but they fail over later.
//   - The server strips the payload from a waiting write whose outcome is already recorded. A wrong
//     decision there would lose a write that must be applied exactly once.
package bulk
