// Package etcd serves etcd's v3 API, over gRPC and as JSON, on top of a [backend.Server].
//
//	connection ──┬─ only HTTP/2 ──▶ gRPC's server ───────────┬─▶ services ──▶ backend.Client
//	             └─ otherwise ────▶ net/http: JSON or gRPC ──┘
//
// A TLS client that offers both HTTP/1.1 and HTTP/2 is served by net/http over HTTP/2, and may mix
// gRPC and JSON requests. All its responses are then charged to the memory budget and limited as if
// they were JSON.
//
// Both transports call the same handlers. The services validate requests as etcd does, and return
// its exact errors where it has one, because clients compare their text. The package keeps no data.
//
// An etcd write is a separate kind of log command, and needs no session. A lease renewal is also a
// write. Renewals, revocations and deletes are exempt from write rate limits.
//
// # Memory
//
// Connections and calls are charged to the server's memory budget; see package budget. The fixed
// charge for a connection includes free slots for 16 short calls, 16 deletes or releases, 2
// streams, 1 lock waiter and 1 lease renewal stream at a time. Each further call is charged 12 KiB,
// each further stream or lock waiter 24 KiB, and each further renewal stream 32 KiB. As memory runs
// out, renewals, deletes and resumed watches are the last to be rejected. At the connection limit,
// connections that have not logged in are evicted.
//
// If there is no memory for a short call, it waits for up to 7 s for one of its connection's 16
// free slots. While it waits, 8 KiB plus its unread request are charged to the budget for input,
// which on a full server is about 1/64 of the memory limit. The call is rejected at once if that
// budget is used up, or if its namespace has so many unread responses that clients are about to be
// evicted. Streams and lock waiters are rejected without waiting.
//
// A request of 16 KiB or more, or a response of 4 KiB or more, also waits until there is memory for
// its data. A waiting request is charged 64 KiB, and is rejected if even that does not fit. A
// client that stops sending or reading is disconnected only when memory is short or it misses a
// ping. If it has stopped reading but keeps sending requests, it then has 5 s more to read.
// Requests may be compressed with gzip, but responses never are.
//
// A watch stream reads about 128 KiB of events from the change history at a time, or one whole
// revision if that is larger, and reads no more until they have been sent. Watches that have the
// same request and watch ID share one encoding of a large batch of events.
//
// # Watches at a limit
//
// A new watch that exceeds a limit is canceled. If its stream has no other watch, or belongs to a
// Node client, the stream then ends with Unavailable.
//
// A watch that a client is resuming, for example after a failover, is treated differently. The port
// assumes that a watch is being resumed if its stream is less than 30 s old, and every watch on
// that stream has specified a start revision. If such a watch exceeds the memory or watch limit,
// the stream ends with Unavailable after a second, so that the client tries another server. The
// connection is also closed if it is less than 30 s old. Once the resumed watches from one user and
// address have been rejected for 30 s, they are canceled like new ones.
//
// # Without a quorum
//
// Most requests wait 7 s for a quorum, as on etcd. Reads from the Go client, and lease renewals
// from the Go, Java and Node clients, fail sooner, so that the client tries another server. After
// 30 s without a quorum, new requests fail at once with Unavailable. Calls that require a leader
// fail after 3 s, and lock waits and election observers after 30 s more.
//
// Failing early has a cost. etcd's Go client makes only 100 attempts at a read, a lease grant or a
// revocation, and uses them up quickly if it has no other server. The port therefore holds each
// attempt after the tenth for up to 7 s, or a twentieth of the time until its deadline, if it has
// evidence that no other server can help:
//
//   - The call is a revocation. It would not be repeated if it had succeeded elsewhere.
//   - So many voters refuse connections that there is no quorum anywhere.
//
// If the other voters are only silent, reads and grants still fail early. Attempts are not numbered,
// so a retried read looks like a polling loop whose other servers are healthy, and holding it would
// stall that loop.
//
// # Revisions
//
// As in etcd, a response header normally has the revision of the latest change to a key, so a watch
// on all keys eventually receives an event with that revision.
//
// In three cases, headers report a revision that has no event, until a key changes again: after an
// upgrade to feature level 12 or 13, after a break in the history such as a restore, and after a
// write that deletes over 256 KiB of key names or changes over 4 MiB.
//
// A client can read or watch at a header's revision, including with prev_kv, until the following
// change to a key has been evicted from the history. To allow that, the server retains up to 16 MiB
// of changes in addition to the history, for all namespaces together. Beyond that size, it drops
// the largest retained revision. The revision of a write that changes over 4 MiB is usable only
// while it is in the history, so later headers report the next revision instead.
//
// A watch can start at the revision of the last change to its range even if that change has left
// the history, unless it needs that change's prev_kv. Idle clients start there when they reconnect.
// A watch that requests progress notifications gets one every minute, and resumes from the latest.
//
// Creating a watch without a start revision takes one round trip to a quorum, which requests that
// arrive together share. The watch also sees the writes that its server received after the request.
// If a watch has had no event yet, the Go client resumes it at the revision in the response that
// created it. After a reconnect, the watch can therefore report the change that has that revision,
// as it does on etcd.
//
// Changes to keys are retained longer than the rest of the history; see package watch. A read at
// such an old revision gets the compaction error if it would have to visit too many changes.
// --history-age also limits how long these changes are retained. A snapshot does not record their
// ages, so after one is loaded they can be retained for up to that long again.
//
// A snapshot includes up to 65,536 recent changes, whose total size exceeds that of the data by at
// most 8 MiB. It also includes older changes to keys, until the changes to keys alone reach that
// size. These limits grow with a --history-size above 64 MiB. For five seconds after a large
// deletion of watched keys, the history may grow to twice its size, so that the watchers have time
// to read the deletion.
//
// # Other details
//
//   - A client that requires a leader gets "no leader" instead of Unavailable if the server knows
//     of no leader.
//   - Without --advertise-etcd-addr, MemberList reports --etcd-addr. A wildcard host is replaced by
//     the host of the Raft address or, if that is a loopback address, by the IP address that the
//     client connected to.
//   - Servers remember when keys were deleted, for up to 8,192 keys or prefixes in 2 MiB. Beyond
//     that, they keep only one entry for each of the prefixes with the most deletions; see package
//     deletions.
//   - An unknown enum name in JSON is an error.
//   - Metrics count requests under the kinds get, set, delete, create, transaction, exists and
//     children. The audit log lists the nodes that a request changed, except for renewals.
//   - A put that shrinks a value is subject to write rate limits, unlike such a set in the native
//     protocol.
//
// # Reliance on gRPC's internals
//
// The memory budget relies on behavior that gRPC does not document. A test fails when gRPC's
// version changes, so that these assumptions are checked again.
//
//	Assumption                                                      Used in     If it breaks
//	the transport stream implements rawStream                       input.go    every call panics
//	a stream buffers at most backend.UnreadBytesMax unread          input.go    waiting requests are undercharged
//	a buffer above 1 KiB returns to its pool once it is written     output.go   responses stay charged
//	the parts of a message are freed one by one, in order           output.go   slow readers are evicted
//	a message that races with a reset is never freed                output.go   nothing; it is freed once
//	a handler's peer has the connection's own LocalAddr value       call.go     every call panics
//
// The port also sets net/http's HTTP/2 connection window above the 4 MiB that Go documents as the
// maximum. A test checks that this takes effect, because requests that wait for memory would
// otherwise fill the window and block the others.
//
// # Minor differences from etcd
//
//   - A comparison with an unknown target or result is an error, and an empty transaction is never
//     treated as serializable.
//   - A range with a sort target but no sort order is sorted before its limit is applied. Keys-only
//     results include the lease, as in etcd 3.5.
//   - Locking again with the same lease rewrites the key, which keeps its place in the queue. A
//     waiter whose lease expires gets an error at once.
//   - MemberList waits up to two seconds for a member that does not respond, and lacks the URL of a
//     member that has been down since this server started.
package etcd
