// Package budget limits the memory that clients make one server use apart from the replicated data:
// their connections, watches, requests and unsent responses.
//
//	Pool ──▶ one account per namespace ──▶ Holder: a connection, an HTTP request, a shared cache
//
// A [Pool] is the memory available to all clients of a server. It keeps an account for each
// namespace, and each [Holder] is charged to one account. Clients outside namespaces share one
// account, which includes ZooKeeper connections until they log in.
//
// The pool's capacity shrinks as the data grows. The server sets it to two thirds of the memory
// limit, minus the size of the data, plus a sixteenth of the limit that data can never use.
//
// # Admission
//
// [Resident] memory, such as a connection or a watch, stays in use until the client gives it up.
// [Holder.Charge] admits or rejects it under four rules, and never evicts another holder to make
// room.
//
//  1. Any work is admitted while the pool has room. The last 1/32 of the memory limit does not
//     count as room, so that the server rejects new client work before it has to reject writes.
//  2. Once the pool is full, work is charged to a reserve, which is a fixed fraction of the memory
//     limit. The work's [Priority] determines how much of the reserve it may fill. More data does
//     not shrink the reserve, and memory in the reserve does not reduce the space for data.
//  3. In a cluster with namespaces, an account may take at most three quarters of what the other
//     accounts leave unused, both in the pool and in the reserve. One namespace therefore reaches
//     its limit while the others still have room. Fixed shares would do that too, but would leave
//     most memory idle.
//  4. The pool sets nothing aside for a client that has disconnected, or for watches that have
//     fired, so other work may take that memory. There are two exceptions to the limits for clients
//     that come back, described next.
//
// A client that still holds a lock may reconnect to its server even if the reserve is full, until
// such connections exceed the reserve by 1/8 of the memory limit; see [Pool.ReturningHolder].
//
// Watches that a client sets again are charged at priority [Restore]. The server keeps data from
// taking over the memory of watches that it expects back. If a charge at Restore fails, the server
// admits the watches at priority [Always] as long as they fit in that memory, whichever namespace's
// watches used it before. Otherwise they wait.
//
// An HTTP stream also resumes at priority Restore, unless it follows a service or a configuration,
// because such a stream has no position to resume from. An etcd connection that cannot get memory
// at priority [Burst] runs at most 16 reads and puts at a time. Its other calls wait, and are
// charged as [Input] meanwhile.
//
// For example, with a memory limit of 1 GiB, each priority is rejected once data and clients
// together use the following amount. The rest of the limit is for garbage collection, requests and
// snapshots.
//
//	715 MiB   Ordinary   new watches and streams
//	739 MiB   Connect    new connections
//	747 MiB   Contend    lock waits and etcd leases
//	763 MiB   Restore    the watches of sessions that fail over
//	771 MiB   Resume     their connections
//	779 MiB   Repair     connections that release, delete or renew
//
// Beyond that, about 4,000 returning lock holders can still connect.
//
// # Flow control
//
// [Input] (requests) and [Output] (responses and events) are released as clients send and read, so
// a holder waits for such memory instead of being rejected. Both use the part of the pool that
// Resident memory leaves, or 1 GiB if there is no memory limit. The limits of each account are
// multiples of the memory that is currently free (see [Pool.Free]):
//
//	Kind       Limit per account        At the limit
//	Input      1 × free                 large requests wait
//	Output     1 × free                 buffers shrink; large responses wait, unless stalled readers hold the excess
//	           3 × free                 large responses wait even then
//	           15 × free                holders are evicted at once, because events cannot wait
//
// Responses that wait for memory form a queue in each account. So that large responses do not delay
// small ones, a response smaller than 1/32 of the free memory bypasses the queue, as long as all
// responses that did so hold less than about a quarter of the free memory.
//
// Evicting a holder interrupts its owner, which must then release the memory. While an account is
// at its Input limit, a client that is sending a request is evicted unless it sends 64 KiB per
// [StallMax]. A client that reads slowly is evicted only if another response in its account is
// waiting for memory, and the client has not read 64 KiB within [ReadStallMax].
//
// If several holders send the same immutable buffer, each calls [Holder.Pin], and their account is
// charged for the buffer only once. A node's value is not charged at all while it is still in the
// tree; see [Holder.Borrow].
//
// Usage below [Quantum] is not tracked, because a holder's fixed charge covers it. Small requests
// therefore neither wait nor take a lock. All methods are safe for concurrent use. The pool's lock
// comes last in any lock order, so callers may hold their own locks.
package budget
