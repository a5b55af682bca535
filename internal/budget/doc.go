// Package budget accounts for the unreplicated memory that clients make one server hold.
//
//	Pool ──▶ one account per namespace ──▶ Holder: a connection, an HTTP request, a shared cache
//
// The server sets the pool's capacity to two thirds of the memory limit minus the size of its data,
// plus a sixteenth of the limit that data can never use.
//
// # Admission
//
// Resident memory is admitted by [Holder.Charge], under four rules.
//
//  1. Any work is admitted while the pool has room. The last 1/32 of the limit is withheld, so that
//     clients are rejected before writes are.
//  2. Otherwise, work overdraws the pool into a reserve, as far as its [Priority] allows. The
//     reserve is a fixed part of the limit: data does not shrink it, and what is in it does not count
//     against the data.
//  3. In a cluster with namespaces, an account takes at most three quarters of what the others
//     leave, of the pool and of the reserve. A team therefore reaches its own limit first, without
//     fixed shares that would leave most memory idle.
//  4. The pool keeps nothing for a client that has disconnected, or for watches that have fired. A
//     lock holder that returns to its server gets its connection even so, until such connections
//     exceed the reserve by 1/8 of the limit: see [Pool.ReturningHolder]. Its watches return at
//     priority [Restore], or wait. If that fails, the server admits returning watches at [Always] as
//     far as it has kept the memory of absent watches from the data, whichever namespace had them.
//
// Admission never evicts; only flow control does. The priorities are defined in admission.go.
//
// An HTTP stream resumes at priority [Restore], unless it follows a service or configuration and so
// has no position. An etcd connection that cannot get [Burst] memory runs 16 reads and puts at a
// time. Its other calls wait, and count as Input meanwhile.
//
// With a limit of 1 GiB, each priority is rejected once data and clients take this much. The rest
// of the limit is for garbage collection, requests and snapshots.
//
//	715 MiB   Ordinary   new watches and streams
//	739 MiB   Connect    new connections
//	747 MiB   Contend    lock waits and etcd leases
//	763 MiB   Restore    the watches of sessions that fail over
//	771 MiB   Resume     their connections
//	779 MiB   Repair     connections that release, delete or renew
//
// Rule 4 admits about 4,000 lock holders beyond that. Clients outside namespaces share one account,
// which includes ZooKeeper connections until they log in.
//
// # Flow control
//
// Input and Output drain, so they wait instead of being rejected. They use what Resident memory
// leaves of the pool, or 1 GiB if there is no memory limit.
//
//	Kind       Limit per account        At the limit
//	Input      1 × free                 large requests wait
//	Output     1 × free                 buffers shrink; large responses wait, unless stalled readers hold the excess
//	           3 × free                 large responses wait even then
//	           15 × free                holders are evicted at once, because events cannot wait
//
// A response smaller than 1/32 of the free memory bypasses the queue, as long as such responses
// together hold less than about a quarter of the free memory.
//
// While an account is at its Input limit, its clients must send 64 KiB per [StallMax]. A client that
// reads slowly is evicted only for a response of its account that waits for memory, and only if it has
// not read 64 KiB for [ReadStallMax].
//
// Holders that share an immutable buffer pin it, and their account is charged for it once. A node's
// value is not charged while it is still in the tree: see [Holder.Borrow].
//
// Usage below [Quantum] is part of a holder's fixed cost, so small requests neither wait nor take a
// lock. All methods are safe for concurrent use. The pool's lock is a leaf in any lock order.
package budget
